namespace Quorate.Replication.Queues;

/// <summary>A read that waits until the local state is linearizable, or until an index is applied.</summary>
internal sealed class PendingRead : PendingCall
{
    /// <summary>
    /// How long the read may wait for the applier, counted from <c>Confirmed</c>; null if only the limit of the whole
    /// request applies.
    /// </summary>
    public TimeSpan? ApplyLimit { get; init; }

    /// <summary>Whether the read only asks which leases still exist. A leader then does not wait for its applier.</summary>
    public bool IsForLeases { get; init; }

    /// <summary>
    /// If <see cref="IsForLeases"/> is set: the leases whose revocation is committed but may not be applied yet. It stays null if
    /// the read completes only after the applier has reached its index, as on a follower.
    /// </summary>
    public HashSet<long>? Revoked { get; set; }

    /// <summary>
    /// The timestamp, on the member's clock, at which the log index that the read must wait for became known; null before that.
    /// From then on, the read waits only for the applier.
    /// </summary>
    public long? Confirmed { get; set; }
}
