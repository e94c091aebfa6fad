namespace Quorate.Replication.Start;

/// <summary>Why a member starts again within its process.</summary>
internal enum RetryReason
{
    /// <summary>Files have appeared in the empty data directory, as when a disk is mounted late.</summary>
    DataAppeared,

    /// <summary>A member without data has chosen between its name and its address anew.</summary>
    PeerUrlsChanged,

    /// <summary>The next start copies the database of another member.</summary>
    DatabaseDamaged,

    /// <summary>
    /// A learner acknowledged entries before the cluster listed it as started, lost its disk, and took the same id again. It has
    /// failed before it applied anything, because the leader expects it to have those entries.
    /// </summary>
    IdSpent,

    /// <summary>A spare was removed before it became a voter.</summary>
    NotNeeded,

    /// <summary>A voter has handed its seat to a successor.</summary>
    HandedOver,

    /// <summary>The leader has removed a voter that was silent or drained, without a handover.</summary>
    Released,
}
