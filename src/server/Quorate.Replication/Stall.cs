using System.ComponentModel;

namespace Quorate.Server.Replication;

/// <summary>A part of the member that has not finished a single step for five election timeouts.</summary>
/// <param name="Part">One of <see cref="Parts"/>; also the name of the check in <c>/readyz</c>.</param>
/// <param name="Task">The thread that makes no progress.</param>
/// <param name="Duration">How long the step has lasted.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record Stall(string Part, string Task, TimeSpan Duration)
{
    /// <summary>
    /// disk: a write or sync does not return. log_output: the reader of the log has stopped reading. progress: consensus or the
    /// applier is stuck.
    /// </summary>
    public static IReadOnlyList<string> Parts { get; } = ["disk", "log_output", "progress"];

    /// <summary>Whether the step may rightly take long, as a large deletion or the installation of a snapshot may.</summary>
    internal bool IsExpected { get; init; }
}
