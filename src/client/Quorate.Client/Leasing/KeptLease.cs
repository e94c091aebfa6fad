namespace Quorate.Client.Leasing;

/// <summary>A lease that a <see cref="LeaseKeeper"/> renews. The lock of the keeper guards its properties.</summary>
internal sealed class KeptLease : IDisposable
{
    /// <summary>Timers accept 49 days at most. Longer leases are renewed as if they had this time to live.</summary>
    private static readonly TimeSpan s_longest = TimeSpan.FromDays(30);

    private readonly TimeProvider _time;
    private readonly ITimer _expiry;

    /// <param name="ttl">The time until the lease expires, counted from now.</param>
    /// <param name="expired">Called when the lease was not renewed in time.</param>
    public KeptLease(long id, TimeSpan ttl, TimeProvider time, Action<KeptLease> expired)
    {
        (Id, Ttl, _time, RenewedAt) = (id, Limit(ttl), time, time.GetTimestamp());
        _expiry = time.CreateTimer(_ => expired(this), null, Ttl, Timeout.InfiniteTimeSpan);
    }

    public long Id { get; }

    /// <summary>
    /// Completes when the lease has ended or may have ended. The result is true if it was lost, and false if its session was
    /// ended.
    /// </summary>
    public TaskCompletionSource<bool> End { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>A member has reported that the lease no longer exists.</summary>
    public bool IsGone { get; set; }

    /// <summary>The turns of the tasks that use locks with this lease.</summary>
    public LocalTurns Turns { get; } = new();

    /// <summary>The time to live after a renewal.</summary>
    public TimeSpan Ttl { get; private set; }

    /// <summary>
    /// The timestamp of the last request that renewed the lease. The member may have renewed it right then, so the time to live
    /// counts from the request and not from the answer.
    /// </summary>
    public long RenewedAt { get; private set; }

    /// <summary>The timestamp of the request that has no answer yet; null if there is none.</summary>
    public long? AskedAt { get; set; }

    public void Renew(TimeSpan ttl)
    {
        (Ttl, RenewedAt, AskedAt) = (Limit(ttl), AskedAt ?? RenewedAt, null);
        TimeSpan left = Ttl - _time.GetElapsedTime(RenewedAt);
        _expiry.Change(left > TimeSpan.Zero ? left : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }

    public void Dispose() => _expiry.Dispose();

    private static TimeSpan Limit(TimeSpan ttl) => ttl < s_longest ? ttl : s_longest;
}
