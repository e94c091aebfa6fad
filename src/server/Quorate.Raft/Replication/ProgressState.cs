namespace Quorate.Raft.Replication;

/// <summary>How the leader sends entries to a member (spec 08 §7).</summary>
internal enum ProgressState
{
    /// <summary>One append at a time, until the leader has found the last entry that both logs share.</summary>
    Probe,

    /// <summary>Appends without waiting for answers, up to the limit of the window.</summary>
    Replicate,

    /// <summary>No appends: a snapshot is being sent.</summary>
    Snapshot,
}
