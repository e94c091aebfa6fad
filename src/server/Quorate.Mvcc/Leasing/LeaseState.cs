using Quorate.Storage;

namespace Quorate.Mvcc.Leasing;

/// <summary>One lease. The lock of its <see cref="Lessor"/> guards it.</summary>
internal sealed class LeaseState(long id, long ttl)
{
    public long Id => id;

    public long Ttl => ttl;

    /// <summary>
    /// The remaining seconds that the last lease checkpoint in the log recorded; 0 if there was none, or if it was cleared for a
    /// renewal. If it is above 0, a new leader gives the lease this time instead of its full time to live.
    /// </summary>
    public long RemainingTtl { get; set; }

    /// <summary>The expiry on this member's monotonic clock; the maximum value if this member is not the leader.</summary>
    /// <remarks>
    /// Once this time has passed, it never moves again while the member stays leader, because <c>Lessor.Renew</c> refuses an
    /// expired lease. The leader may already have proposed the revocation, and cannot take that proposal back. If a late renewal
    /// succeeded, the client would be promised a full time to live and lose its keys a moment later.
    /// </remarks>
    public TimeSpan Expiry { get; set; } = TimeSpan.MaxValue;

    /// <summary>
    /// The keys that are attached to the lease. The list is null before the first key is attached, and after the revocation.
    /// </summary>
    public List<byte[]>? Keys { get; set; }

    /// <summary>The total length of the keys in <see cref="Keys"/>. It has no meaning after the revocation.</summary>
    public long KeyBytes { get; set; }

    /// <summary>Null until a check of permissions has measured them, and for a lease with few keys.</summary>
    public KeyBounds? Bounds { get; set; }

    public byte[][] CopyKeys() => Keys is null ? [] : LargeAllocation.Run(Keys, static keys => keys.ToArray());

    /// <summary>Whether the lease has keys, and a range that contains them all passes a test.</summary>
    public bool IsWithin(Predicate<KeyRange> isAllowed)
    {
        bool isWithin = Bounds is not null && isAllowed(Bounds.Range);
        if (isWithin || Bounds is { IsLoose: false } || Keys is null or [])
        {
            return isWithin;
        }

        var measured = new KeyBounds(Keys);
        Bounds = measured.IsWorthKeeping(KeyBytes) ? measured : null;
        return isAllowed(measured.Range);
    }
}
