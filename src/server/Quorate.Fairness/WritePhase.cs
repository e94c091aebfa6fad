namespace Quorate.Fairness;

/// <summary>The points that a write passes on the member that received it.</summary>
internal enum WritePhase
{
    /// <summary>
    /// The write has left the member's queues, and was passed to Raft to be appended to the log or forwarded to the leader.
    /// </summary>
    Proposed,

    /// <summary>
    /// The member has learned that a majority has the write on disk. The member's own copy may not be synced yet.
    /// </summary>
    Committed,

    /// <summary>The member has applied the batch of log entries that contains the write.</summary>
    Applied,
}
