namespace Quorate.Replication.Loop;

/// <summary>
/// Limits how much work this member may have proposed and not yet applied. The log is a single queue, so all such work delays the
/// next write of every caller. The limit, called the window, grows while it is full and a write takes less than about twice as
/// long as it does on an idle log, and shrinks while a write takes longer. So it stays small with fast disks and nearby peers,
/// and becomes large where latency is high and throughput needs many writes in flight. All sizes are in the unit of
/// <see cref="Queues.EntryCostEstimator"/>.
/// </summary>
/// <param name="maxSize">Returns the size to which the window may grow now.</param>
internal sealed class ProposalWindow(Func<long> maxSize)
{
    public const long MinSize = 256 * 1024;

    /// <summary>
    /// If no more than this cost was applied while a write was in flight, its latency counts as that of an idle log.
    /// </summary>
    private const long IdleCost = 64 * 1024;

    /// <summary>
    /// Roughly the highest cost that is applied during one write while the windows of all members have their smallest size. Above
    /// it, a slow write may be due to the load of other members, and is not blamed on the disk.
    /// </summary>
    private const long ThrottledCost = 12 * MinSize;

    /// <summary>
    /// If this many measured writes in a row take at least <see cref="s_slow"/> with the smallest window, the disk is taken to be
    /// slow. Fewer may be due to an overloaded processor.
    /// </summary>
    private const int SlowRounds = 8;

    private const int TrustedRounds = 256;
    private const int Smoothing = 8;

    /// <summary>The latency that is tolerated on top of twice the idle latency, before the window shrinks.</summary>
    private static readonly TimeSpan s_allowance = TimeSpan.FromMilliseconds(4);

    /// <summary>
    /// If writes keep taking this long although the window has its smallest size, the cause is taken to be a slow disk or
    /// network, and not this member's own load.
    /// </summary>
    private static readonly TimeSpan s_slow = TimeSpan.FromMilliseconds(20);

    private static readonly TimeSpan s_firstRise = TimeSpan.FromMilliseconds(1);

    /// <summary>The smoothed latency on an idle log.</summary>
    private TimeSpan _idle;

    /// <summary>
    /// The lowest latency in the current series of slow writes with the smallest window; outside such a series, just the last
    /// latency. Once a series has <see cref="SlowRounds"/> writes, the value is frozen. For the next <see cref="TrustedRounds"/>
    /// rounds, it serves as the latency of an idle log if it is higher than <see cref="_idle"/>.
    /// </summary>
    private TimeSpan _throttled;

    private int _slowRounds;
    private int _trustedRounds;

    public long Size { get; private set; } = MinSize;

    /// <summary>
    /// Adjusts the window after a round, which is the time from proposing one sampled write until it is applied.
    /// </summary>
    /// <param name="cost">The cost of all entries that were applied during the round, including those of other members.</param>
    /// <param name="wasFull">Whether a proposal has had to wait for the window.</param>
    public void EndRound(TimeSpan latency, long cost, bool wasFull)
    {
        if (cost <= IdleCost || latency < _idle)
        {
            // Limit the sample to about twice the current estimate, so that a single stall hardly raises it.
            _idle += (Min(latency, (2 * _idle) + s_firstRise) - _idle) / Smoothing;
        }

        TimeSpan unloaded = Max(Min(_idle, latency), ThrottledLatency(latency, cost));
        double factor = ((2 * unloaded) + s_allowance) / Max(latency, TimeSpan.FromTicks(1));
        Size = Math.Max(MinSize, Math.Min((long)(Size * Math.Clamp(factor, 0.5, wasFull ? 2 : 1)), maxSize()));
    }

    private static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;

    /// <summary>
    /// Returns a substitute for the idle latency, or zero if there is none. Under constant load the log is never idle, so
    /// <see cref="_idle"/> would miss that a disk has become slow, and the window would stay at its minimum. A latency that
    /// remains high with the smallest window therefore counts as idle latency, but only for a limited number of rounds; then the
    /// window shrinks, and it is measured again. Rounds in which other members have much in flight are excluded. Otherwise each
    /// member would mistake the queue of the others for a slow disk, and all windows would grow without end.
    /// </summary>
    private TimeSpan ThrottledLatency(TimeSpan latency, long cost)
    {
        if (_trustedRounds > 0)
        {
            _trustedRounds--;
            return Min(_throttled, latency);
        }

        _slowRounds = Size == MinSize && cost <= ThrottledCost && latency >= s_slow ? _slowRounds + 1 : 0;
        _throttled = _slowRounds > 1 ? Min(_throttled, latency) : latency;
        if (_slowRounds == SlowRounds)
        {
            (_slowRounds, _trustedRounds) = (0, TrustedRounds);
        }

        return TimeSpan.Zero;
    }
}
