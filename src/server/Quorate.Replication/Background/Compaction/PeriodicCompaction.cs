using Quorate.Diagnostics.Text;
using Quorate.Storage.Files;

namespace Quorate.Replication.Background.Compaction;

/// <summary>
/// Compacts the key history automatically, and keeps that of a given period. It samples the revision ten times per period, or ten
/// times an hour for longer periods, and compacts at the oldest sample within the period (spec 03 §5.1).
/// </summary>
internal sealed class PeriodicCompaction(ICompactionTarget target, TimeSpan period, TimeProvider time)
{
    private const int SamplesPerInterval = 10;

    private static readonly TimeSpan s_longest = TimeSpan.FromHours(1);

    /// <summary>
    /// The least wait before the first tick after a restart. It leaves time for an election, because only a leader compacts.
    /// </summary>
    private static readonly TimeSpan s_leastWait = TimeSpan.FromSeconds(5);

    private readonly Queue<long> _samples = new();
    private readonly TimeSpan _base = period < s_longest ? period : s_longest;
    private long _lastCompacted = -1;
    private long? _lastSuccess;

    /// <summary>The time between two samples.</summary>
    public TimeSpan Interval => _base / SamplesPerInterval;

    /// <summary>
    /// The file that stores the interval, the time of the last sample and the samples, so that a restart does not begin the
    /// period anew; null if they are not stored.
    /// </summary>
    internal NumberFile? File { get; init; }

    private int MaxSamples => (int)(period / Interval) + 1;

    public async Task RunAsync(CancellationToken cancellation)
    {
        await Task.Delay(Resume(), time, cancellation).ConfigureAwait(false);
        using var timer = new PeriodicTimer(Interval, time);
        do
        {
            await TickAsync(cancellation).ConfigureAwait(false);
        }
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
    }

    /// <summary>
    /// Samples the current revision. It compacts once the samples span the whole period, and then at most once per period, or per
    /// hour if the period is longer. Called once per <c>Interval</c>.
    /// </summary>
    public async Task TickAsync(CancellationToken cancellation)
    {
        Sample();
        if (target.IsPaused || _samples.Count < MaxSamples || (_lastSuccess is { } last && time.GetElapsedTime(last) < _base))
        {
            return;
        }

        long revision = _samples.Peek();
        if (revision != _lastCompacted && await target.TryCompactAsync(revision, "periodic",
            ("compact-period", GoDuration.Format(period)), Interval, time, cancellation).ConfigureAwait(false))
        {
            _lastCompacted = revision;
            _lastSuccess = time.GetTimestamp();
        }
    }

    /// <summary>
    /// Loads the stored samples of the revision, or takes a first sample if there are none that fit, and returns the time until
    /// the next sample. However long the member seems to have been down, that counts as one interval at most. So a wrong system
    /// clock can shorten the retained history by no more than one interval.
    /// </summary>
    private TimeSpan Resume()
    {
        if (File?.Read() is not [long interval, long sampled, .. { Length: > 0 } samples] || interval != Interval.Ticks
            || samples.Max() > target.Revision)
        {
            Sample();
            return Interval;
        }

        Array.ForEach(samples, _samples.Enqueue);
        return TimeSpan.FromTicks(Math.Min(Math.Max(sampled + interval - time.GetUtcNow().Ticks, s_leastWait.Ticks), interval));
    }

    private void Sample()
    {
        _samples.Enqueue(target.Revision);
        while (_samples.Count > MaxSamples)
        {
            _samples.Dequeue();
        }

        // Store the samples only for longer periods. If the period is just seconds, beginning it anew after a restart delays
        // little, and is not worth a write for each sample.
        if (Interval >= s_leastWait)
        {
            File?.Write([Interval.Ticks, time.GetUtcNow().Ticks, .. _samples]);
        }
    }
}
