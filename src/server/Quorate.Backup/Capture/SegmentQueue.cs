using System.Threading.Channels;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Capture;

/// <summary>
/// Writes segments to the store in order, and retries each until it is durable. Meanwhile the backup keeps following the
/// cluster, which may compact the changes, or be lost, before the store is back.
/// </summary>
internal sealed class SegmentQueue(IBackupStore store, BackupRunOptions options, BackupReporter report, Retention retention)
{
    /// <summary>
    /// The limit of the queue in bytes while the store works, so that a backup that is catching up needs little memory. While the
    /// store is unavailable, only <c>BackupRunOptions.QueueBytes</c> applies, which is normally much larger.
    /// </summary>
    private const long UsualBytes = 4 << 20;

    /// <summary>
    /// If the oldest segment has waited this long to be written, the store counts as unavailable, and the queue may grow beyond
    /// <c>UsualBytes</c>.
    /// </summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(5);

    private readonly Channel<Entry> _entries = Channel.CreateUnbounded<Entry>();
    private readonly TaskCompletionSource _completed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _bytes;

    /// <summary>Completes when all segments that were added so far are durable.</summary>
    public Task Drained { get; private set; } = Task.CompletedTask;

    public void Add(OpenSeries series, ClosedSegment segment)
    {
        var entry = new Entry(series, segment, options.Time.GetTimestamp());
        series.NoteQueued(segment);
        Count(segment.Size);
        Drained = entry.Saved.Task;
        _entries.Writer.TryWrite(entry);
    }

    /// <summary>
    /// Waits until the queue has room, so that more changes may be received. While the backup waits, new changes exist only in
    /// the cluster.
    /// </summary>
    public async Task WaitForSpaceAsync(CancellationToken cancellation)
    {
        if (Volatile.Read(ref _bytes) >= options.QueueBytes)
        {
            report.Warn("the queue of unsaved changes is full; waiting for the store", ("limit", options.QueueBytes));
        }

        while (_entries.Reader.TryPeek(out Entry? oldest))
        {
            long bytes = Volatile.Read(ref _bytes);
            TimeSpan wait = s_patience - options.Time.GetElapsedTime(oldest.QueuedAt);
            if (bytes >= options.QueueBytes)
            {
                wait = Timeout.InfiniteTimeSpan;
            }
            else if (bytes < UsualBytes || wait <= TimeSpan.Zero)
            {
                return;
            }

            await oldest.Saved.Task.WaitAsync(wait, options.Time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
        }
    }

    /// <summary>
    /// Says that no more segments will be added. The queued ones are still written, but without further retries: if one of them
    /// cannot be written, <c>RunAsync</c> fails.
    /// </summary>
    public void Complete()
    {
        _entries.Writer.Complete();
        _completed.SetResult();
    }

    /// <summary>Writes segments until the queue is complete and empty.</summary>
    /// <exception cref="IOException">The store has failed after <see cref="Complete"/>.</exception>
    /// <exception cref="BackupException">The store needs the operator, or a restart.</exception>
    public async Task RunAsync()
    {
        while (await _entries.Reader.WaitToReadAsync().ConfigureAwait(false) && _entries.Reader.TryPeek(out Entry? entry))
        {
            using ClosedSegment segment = entry.Segment;
            await WriteAsync(entry.History.Name, segment).ConfigureAwait(false);
            Count(-segment.Size);
            _entries.Reader.TryRead(out _);
            entry.History.NoteSaved(segment);
            entry.Saved.SetResult();
        }
    }

    private async Task WriteAsync(string series, ClosedSegment segment)
    {
        var failures = new DeduplicatingFailureLog(report);
        for (TimeSpan pause = TimeSpan.Zero; ;)
        {
            (bool wasCompleted, long began) = (_completed.Task.IsCompleted, options.Time.GetTimestamp());

            // After Complete, each segment gets one more attempt. An attempt that was already running counts as that one if it
            // took longer than s_patience, because the store has then retried by itself, and the shutdown should not wait for the
            // store twice.
            bool IsLast() => wasCompleted || (_completed.Task.IsCompleted && options.Time.GetElapsedTime(began) > s_patience);
            try
            {
                segment.Write(store, series, isRetry: pause > TimeSpan.Zero);
                return;
            }
            catch (Exception error) when (!IsLast() && error is IOException or UnauthorizedAccessException)
            {
                failures.Add("disk", $"cannot write to {store.Location}", error.Message);
                retention.StartIfDue(error);
            }

            pause = RetryPause.After(pause);
            await _completed.Task.WaitAsync(pause, options.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private void Count(long bytes)
    {
        lock (_entries)
        {
            report.QueuedBytes.Set(_bytes += bytes);
        }
    }

    private sealed record Entry(OpenSeries History, ClosedSegment Segment, long QueuedAt)
    {
        public TaskCompletionSource Saved { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
