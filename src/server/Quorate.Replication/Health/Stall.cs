using Quorate.Diagnostics.Text;

namespace Quorate.Replication.Health;

/// <summary>A part of the member that has work, and has finished none for five election timeouts and at least 5 s.</summary>
/// <param name="Part">One of <see cref="Parts"/>; also the name of the check in <c>/readyz</c>.</param>
/// <param name="Task">The thread or the stage of a write that makes no progress.</param>
/// <param name="Duration">The time since its last progress.</param>
internal sealed record Stall(string Part, string Task, TimeSpan Duration)
{
    internal const string Disk = "disk";
    internal const string LogOutput = "log_output";
    internal const string Progress = "progress";

    // The values of Task for the stages of a write: committing its entry, applying it, and dispatching its events to watchers.
    internal const string Commit = "commit";
    internal const string Apply = "apply";
    internal const string Dispatch = "dispatch";

    /// <summary>
    /// disk: a write or sync does not return. log_output: the reader of the log has stopped reading. progress: entries are not
    /// committed, applied or dispatched to watchers.
    /// </summary>
    public static IReadOnlyList<string> Parts { get; } = [Disk, LogOutput, Progress];

    /// <summary>
    /// Whether restarting this member would end the stall. It would not if the cause is the disk, other members, or an entry that
    /// takes long to apply.
    /// </summary>
    internal bool NeedsRestart { get; init; }

    /// <summary>
    /// Whether the stall delays the calls of clients. A stalled log output does not, because calls never wait for it. It must not
    /// count against the member's health, since a log collector may fail on all members at once.
    /// </summary>
    internal bool HurtsClients => Part != LogOutput;

    internal string Symptom =>
        $"{Task} has made no progress for {GoDuration.Format(TimeSpan.FromSeconds((long)Duration.TotalSeconds))}";

    internal string Remedy => this switch
    {
        { NeedsRestart: true } => "If this persists, restart it",
        { Part: Disk } => "Check its disk for errors, free space and I/O limits",
        { Task: Commit } => "Check the disks of the other voters, and the network between them",
        _ => "Wait if it applies a large request or a snapshot; otherwise check its disk",
    };
}
