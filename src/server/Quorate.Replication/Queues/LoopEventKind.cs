namespace Quorate.Replication.Queues;

internal enum LoopEventKind
{
    /// <summary>The log writer has written an append, and synced it if necessary. Payload: the Append.</summary>
    Appended,

    /// <summary>Number: the last applied index. Payload: an <see cref="AppliedBatch"/>, if entries were applied.</summary>
    Applied,

    /// <summary>The applier has applied or refused a membership change. Payload: a <see cref="ConfigurationApplied"/>.</summary>
    ConfigurationApplied,

    /// <summary>The first entry of a new leader's term was applied. Number: the term.</summary>
    LeaderEntryApplied,

    /// <summary>The removal of a member was applied. Number: its id.</summary>
    RemovalApplied,

    /// <summary>An entry with a cluster version was applied.</summary>
    VersionApplied,

    /// <summary>An applied write has exceeded the quota.</summary>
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

    /// <summary>Payload: an Action to run on the loop.</summary>
    Call,
}
