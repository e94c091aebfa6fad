using System.Collections.Concurrent;
using Quorate.Client.Telemetry;

namespace Quorate.Client.Leasing;

/// <summary>A lease that a <see cref="LeaseKeeper"/> renews. Its renewal timestamps are guarded by the keeper's lock.</summary>
/// <remarks>
/// <para>
/// The holder of a lock must learn of the loss of its lease before the cluster can give the lock to another process. The Raft
/// leader counts the time to live from the moment at which it handles a renewal, which is never before the client sent it. This
/// class counts from the sending, and declares the lease lost after only a part of that time (<c>RenewalOptions.TrustedPart</c>).
/// So it gives up first, however long the response took. Counting from the response would add the network's delay, and two
/// holders could overlap.
/// </para>
/// <para>
/// The argument compares only durations, so it needs clocks that run at about the same rate, but not synchronised ones. A process
/// that is paused between a check and a write can still be too late, which is why writes should carry the lock's condition or
/// fencing token.
/// </para>
/// </remarks>
internal sealed class KeptLease : IDisposable
{
    /// <summary>Timers accept 49 days at most. Longer leases are renewed as if they had this time to live.</summary>
    private static readonly TimeSpan s_longest = TimeSpan.FromDays(30);

    private readonly TimeProvider _time;
    private readonly ITimer _expiry;
    private readonly CancellationTokenSource _left = new();
    private int _interruptions;

    /// <summary>
    /// The timestamp at which the lease counts as lost unless it is renewed first. It is <c>long.MaxValue</c> if the options set
    /// no such limit, and after disposal.
    /// </summary>
    private long _trustedUntil = long.MaxValue;

    /// <summary>Creates the object. Its time begins with the first call of <see cref="Renew"/>.</summary>
    /// <param name="expired">Called when the lease was not renewed in time.</param>
    public KeptLease(long id, ClientLog log, TimeProvider time, Action<KeptLease> expired)
    {
        // The timers of DedicatedThreadTimers follow the system's clock. If a test supplies its own clock,
        // that clock's timers must be used.
        DedicatedThreadTimers? urgent = time == TimeProvider.System ? DedicatedThreadTimers.Shared : null;
        (Id, _time) = (id, time);
        _expiry = (urgent ?? time).CreateTimer(_ => expired(this), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        End = new LeaseEndSignal(log, urgent, () =>
        {
            if (time.GetTimestamp() >= Volatile.Read(ref _trustedUntil))
            {
                expired(this);
            }
        });
    }

    /// <summary>
    /// Raised when the stream of renewals has failed. The cluster may be restored from a snapshot before the next stream opens,
    /// so the session then checks whether lock keys that it had deleted are back.
    /// </summary>
    public event Action? Interrupted;

    public long Id { get; }

    public required RenewalOptions Options { get; init; }

    /// <summary>
    /// The time until the next renewal is due; negative if it is overdue. Renewals are frequent, so that most of the time until
    /// the lease counts as lost remains for riding out an outage.
    /// </summary>
    public TimeSpan UntilDue => Interval - _time.GetElapsedTime(RenewedAt);

    /// <summary>The time between two renewals.</summary>
    public TimeSpan Interval => Ttl / Options.RenewalsPerTtl;

    /// <summary>
    /// How often <see cref="Interrupted"/> was raised. Comparing two readings shows whether the renewals were interrupted in
    /// between.
    /// </summary>
    public int Interruptions => Volatile.Read(ref _interruptions);

    /// <summary>Raised when the lease has ended or may end soon.</summary>
    public LeaseEndSignal End { get; }

    /// <summary>Cancelled when the keeper no longer renews the lease, also because its session was abandoned.</summary>
    public CancellationToken Left => _left.Token;

    /// <summary>A member has reported that the lease no longer exists.</summary>
    public bool IsGone { get; set; }

    /// <summary>Makes the tasks that share this lease wait for each other when they want the same lock.</summary>
    public LocalLockQueue Turns { get; } = new();

    /// <summary>
    /// The lock keys that this lease must not use again (see <c>UnusedLockKeyCleaner</c>), each with the prefix of its namespace.
    /// The set only grows.
    /// </summary>
    public ConcurrentDictionary<EtcdBytes, bool> RetiredKeys { get; } = new(concurrencyLevel: 1, capacity: 1);

    /// <summary>
    /// The lock keys that this lease has released, with their namespace prefixes, and the creation revision that each had. They
    /// are remembered so that a key which a restore brings back can be recognised and deleted.
    /// </summary>
    public Dictionary<EtcdBytes, long> ReleasedKeys { get; } = [];

    /// <summary>The time to live after a renewal.</summary>
    public TimeSpan Ttl { get; private set; }

    /// <summary>
    /// The timestamp at which the client sent the last request that granted or renewed the lease. The member may have renewed it
    /// right then, so the time to live counts from the request and not from the answer.
    /// </summary>
    public long RenewedAt { get; private set; }

    /// <summary>
    /// The timestamp at which the renewal that has no response yet was sent; null if there is none. A new stream resets it,
    /// because requests on the old one will never be answered.
    /// </summary>
    public long? AskedAt { get; set; }

    public void Renew(TimeSpan ttl)
    {
        (Ttl, RenewedAt, AskedAt) = (ttl < s_longest ? ttl : s_longest, AskedAt ?? RenewedAt, null);
        if (Ttl * Options.TrustedPart is { } trusted)
        {
            Volatile.Write(ref _trustedUntil, RenewedAt + (long)(trusted.TotalSeconds * _time.TimestampFrequency));
            TimeSpan left = trusted - _time.GetElapsedTime(RenewedAt);
            _expiry.Change(left > TimeSpan.Zero ? left : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }
    }

    public void Interrupt()
    {
        Interlocked.Increment(ref _interruptions);
        Interrupted?.Invoke();
    }

    public void Dispose()
    {
        Volatile.Write(ref _trustedUntil, long.MaxValue);
        _expiry.Dispose();
        _ = _left.CancelAsync();
    }
}
