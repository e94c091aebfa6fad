namespace Quorate.Mvcc.Leasing;

/// <summary>One lease. The lock of its <see cref="Lessor"/> guards it.</summary>
internal sealed class LeaseState(long id, long ttl)
{
    public long Id => id;

    public long Ttl => ttl;

    /// <summary>The remaining seconds at the last checkpoint; 0 if there was none.</summary>
    public long RemainingTtl { get; set; }

    /// <summary>The expiry on this member's monotonic clock; the maximum value if this member is not the leader.</summary>
    public TimeSpan Expiry { get; set; } = TimeSpan.MaxValue;

    /// <summary>Null before the first key, and after the revocation.</summary>
    public List<byte[]>? Keys { get; set; }
}
