namespace Quorate.Replication.Queues;

internal enum LoopEventKind
{
    /// <summary>The log writer has written an append, and synced it if necessary. Payload: the Append.</summary>
    Appended,

    /// <summary>
    /// The applier has applied entries or installed a snapshot. Number: the last applied index. Payload: an
    /// <see cref="AppliedBatch"/>, if entries were applied.
    /// </summary>
    Applied,

    /// <summary>The applier has applied or refused a membership change. Payload: a <see cref="ConfigurationApplied"/>.</summary>
    ConfigurationApplied,

    /// <summary>
    /// An empty entry was applied, such as the one with which a new leader begins its term. Number: the term of the entry.
    /// </summary>
    LeaderEntryApplied,

    /// <summary>The removal of a member was applied. Number: its id.</summary>
    RemovalApplied,

    /// <summary>An entry with a cluster version was applied.</summary>
    VersionApplied,

    /// <summary>The applier has found that a write does not fit into the quota of the database.</summary>
    QuotaExceeded,

    /// <summary>The file of this member's own snapshot is durable. Payload: its SnapshotMetadata.</summary>
    SnapshotSaved,

    /// <summary>A message could not be sent to a peer. Number: the id of that peer.</summary>
    Unreachable,

    /// <summary>Number: the id of a member whose process seems to have ended.</summary>
    Stopped,

    /// <summary>A snapshot has reached a peer. Number: the id of that peer.</summary>
    SnapshotSent,

    SnapshotFailed,

    /// <summary>A caller wants to run code on the member loop. Payload: an action that takes the RaftNode.</summary>
    Call,
}
