namespace Quorate.Replication.Loop;

/// <summary>
/// Decides how much work of this member may be under way between proposal and apply. The log is one queue, so all of it delays
/// the next write of every caller. The window grows while a write takes less than twice as long as on an idle log, and shrinks
/// otherwise. So it is small where disks and peers are near, and large where only much work at once keeps them busy. All sizes
/// are an <see cref="Queues.EntryCost"/>.
/// </summary>
/// <param name="maxSize">Returns the size to which the window may grow now.</param>
internal sealed class LogWindow(Func<long> maxSize)
{
    public const long MinSize = 256 * 1024;

    /// <summary>A write that shares the log with no more than this has hardly waited for others.</summary>
    private const long IdleCost = 64 * 1024;

    /// <summary>About what the log holds while the windows of all members have their smallest size.</summary>
    private const long ThrottledCost = 12 * MinSize;

    /// <summary>So many slow rounds in a row show a slow disk. An overloaded processor often causes a few.</summary>
    private const int SlowRounds = 8;

    private const int TrustedRounds = 256;
    private const int Smoothing = 8;

    /// <summary>The time that a write may wait for others, beyond the one round of writes that it always may wait for.</summary>
    private static readonly TimeSpan s_allowance = TimeSpan.FromMilliseconds(4);

    /// <summary>If writes take this long with the smallest windows, the cause is taken to be a disk or the network.</summary>
    private static readonly TimeSpan s_slow = TimeSpan.FromMilliseconds(20);

    private static readonly TimeSpan s_firstRise = TimeSpan.FromMilliseconds(1);

    /// <summary>The smoothed latency on an idle log.</summary>
    private TimeSpan _idle;

    /// <summary>The lowest latency of the last slow rounds, which stands in for <see cref="_idle"/> for a while.</summary>
    private TimeSpan _throttled;

    private int _slowRounds;
    private int _trustedRounds;

    public long Size { get; private set; } = MinSize;

    /// <summary>Adjusts the size after a round: the time in which one proposal went through the log.</summary>
    /// <param name="cost">Of all entries that were applied during the round, also those of other members.</param>
    /// <param name="wasFull">Whether a proposal has had to wait for the window.</param>
    public void EndRound(TimeSpan latency, long cost, bool wasFull)
    {
        if (cost <= IdleCost || latency < _idle)
        {
            // A single stall must not count much.
            _idle += (Min(latency, (2 * _idle) + s_firstRise) - _idle) / Smoothing;
        }

        TimeSpan unloaded = Max(Min(_idle, latency), ThrottledLatency(latency, cost));
        double factor = ((2 * unloaded) + s_allowance) / Max(latency, TimeSpan.FromTicks(1));
        Size = Math.Max(MinSize, Math.Min((long)(Size * Math.Clamp(factor, 0.5, wasFull ? 2 : 1)), maxSize()));
    }

    private static TimeSpan Min(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;

    /// <summary>
    /// A log that is never idle does not show that a disk has become slow. So the latency with the smallest windows counts too,
    /// but only for some rounds; then the window shrinks, and it is measured again. It does not count while other members have
    /// much under way: each would take the queue of the others for a slow disk, and all windows would grow without end.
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
