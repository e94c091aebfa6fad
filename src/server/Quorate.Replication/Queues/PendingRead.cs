namespace Quorate.Replication.Queues;

/// <summary>A read that waits until the local state is linearizable, or until an index is applied.</summary>
internal sealed class PendingRead : PendingCall
{
    /// <summary>Time limit for waiting for the applier; null if only the limit of the whole request applies.</summary>
    public TimeSpan? ApplyLimit { get; init; }

    /// <summary>Whether the read only asks which leases still exist. A leader then does not wait for its applier.</summary>
    public bool IsForLeases { get; init; }

    /// <summary>
    /// If <see cref="IsForLeases"/> is set: the leases whose revocation is committed but may not be applied yet. Null if the read
    /// has waited for the applier after all.
    /// </summary>
    public HashSet<long>? Revoked { get; set; }

    /// <summary>Timestamp at which the index to wait for was known. Since then, the read waits only for the applier.</summary>
    public long? Confirmed { get; set; }
}
