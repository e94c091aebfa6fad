using System.ComponentModel;
using Quorate.Server.Logging;

namespace Quorate.Server.Operations.Compaction;

/// <summary>
/// Keeps the history of a period. It samples the revision ten times per period, or ten times an hour for longer periods, and
/// compacts at the oldest sample within the period (spec 03 §5.1).
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class PeriodicCompaction(ICompactionTarget target, TimeSpan period, TimeProvider time)
{
    private const int SamplesPerInterval = 10;

    private static readonly TimeSpan s_longest = TimeSpan.FromHours(1);

    private readonly Queue<long> _samples = new();
    private readonly TimeSpan _base = period < s_longest ? period : s_longest;
    private long _lastCompacted = -1;
    private long _lastSuccess = time.GetTimestamp();
    private bool _hasCompacted;

    /// <summary>The time between two samples.</summary>
    public TimeSpan Interval => _base / SamplesPerInterval;

    public async Task RunAsync(CancellationToken cancellation)
    {
        Sample();
        using var timer = new PeriodicTimer(Interval, time);
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false))
        {
            await TickAsync(cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Takes a sample, and compacts if it is time to. Called once per interval.</summary>
    public async Task TickAsync(CancellationToken cancellation)
    {
        Sample();
        if (target.IsPaused || time.GetElapsedTime(_lastSuccess) < (_hasCompacted ? _base : period))
        {
            return;
        }

        long revision = _samples.Peek();
        if (revision == _lastCompacted)
        {
            return;
        }

        (string, object?)[] fields = [("revision", revision), ("compact-period", GoDuration.Format(period))];
        target.Log(LogLevel.Info, "starting auto periodic compaction", fields);
        long start = time.GetTimestamp();
        try
        {
            await target.CompactAsync(revision, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.Compacted)
        {
            // Another request has already compacted this revision.
        }
        catch (EtcdException error)
        {
            target.Log(LogLevel.Warn, "failed auto periodic compaction",
                [.. fields, ("retry-interval", GoDuration.Format(Interval)), ("error", error.Message)]);
            return;
        }

        _lastCompacted = revision;
        _lastSuccess = time.GetTimestamp();
        _hasCompacted = true;
        target.Log(LogLevel.Info, "completed auto periodic compaction", [.. fields, ("took", time.GetElapsedTime(start))]);
    }

    private void Sample()
    {
        _samples.Enqueue(target.Revision);
        if (_samples.Count > (int)(period / Interval) + 1)
        {
            _samples.Dequeue();
        }
    }
}
