namespace Quorate.Replication.Queues;

/// <summary>A read that waits until the local state is linearizable, or until an index is applied.</summary>
internal sealed class PendingRead : PendingCall
{
    /// <summary>Time limit for waiting for the applier; null if only the limit of the whole request applies.</summary>
    public TimeSpan? ApplyLimit { get; init; }

    /// <summary>If set, the read only asks whether this lease still exists, and waits for no entry but its revocation.</summary>
    public long? OnlyLease { get; init; }

    /// <summary>Timestamp at which the index to wait for was known. Since then, the read waits only for the applier.</summary>
    public long? Confirmed { get; set; }
}
