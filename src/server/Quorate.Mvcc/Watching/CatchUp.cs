using System.Diagnostics;
using System.Threading.Channels;
using Quorate.Mvcc.Backing;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Reads the history for watchers that lag behind, in short steps (spec 02 §7). A step serves all watchers at similar revisions,
/// whichever stream they belong to. A watcher takes part only after its client has received everything sent earlier, so a slow
/// client does not delay the others.
/// </summary>
internal sealed class CatchUp(WatchHub hub, Keyspace keyspace)
{
    private const int MaxRevisions = 1000;
    private const int MaxWatchers = 512;

    /// <summary>Every fourth step serves the watchers that lag most. Otherwise they might never be served.</summary>
    private const int StepsPerLast = 4;

    /// <summary>After this much work, catching up pauses.</summary>
    private static readonly TimeSpan s_maxWork = TimeSpan.FromMilliseconds(2);

    /// <summary>The longest wait for clients after a step.</summary>
    private static readonly TimeSpan s_maxSending = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// The length of a pause as a multiple of the work before it. It limits catching up to a quarter of the machine's processor
    /// time, and to one processor.
    /// </summary>
    private static readonly double s_pauseShare = Math.Max(0, (4.0 / Environment.ProcessorCount) - 1);

    private readonly SortedSet<Watcher> _ready = new(LeastBehindFirst);
    private readonly Channel<bool> _signal =
        Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly HashSet<WatchStream> _served = [];
    private long _steps;

    public static IComparer<Watcher> LeastBehindFirst { get; } = Comparer<Watcher>.Create((one, other) =>
        one.Next != other.Next ? other.Next.CompareTo(one.Next) : one.Number.CompareTo(other.Number));

    /// <summary>
    /// Adds a watcher that lags behind. The caller must hold the hub's lock, as for all methods except <see cref="Step"/> and
    /// <see cref="RunAsync"/>.
    /// </summary>
    public void Add(Watcher watcher)
    {
        watcher.Stream.Lagging.Add(watcher);
        MakeReady(watcher.Stream);
    }

    public void Remove(Watcher watcher)
    {
        if (!_ready.Remove(watcher))
        {
            watcher.Stream.Lagging.Remove(watcher);
        }
    }

    /// <summary>Makes the lagging watchers of a stream ready for the next steps, if nothing is queued for its client.</summary>
    public void MakeReady(WatchStream stream)
    {
        if (stream.HasOutput || stream.Lagging.Count == 0)
        {
            return;
        }

        for (int count = 0; count < MaxWatchers && stream.Lagging.Min is { } watcher; count++)
        {
            stream.Lagging.Remove(watcher);
            _ready.Add(watcher);
        }

        _signal.Writer.TryWrite(true);
    }

    /// <summary>Serves lagging watchers until the task is cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        TimeSpan worked = TimeSpan.Zero;
        while (await _signal.Reader.WaitToReadAsync(cancellation).ConfigureAwait(false))
        {
            _signal.Reader.TryRead(out _);
            while (!cancellation.IsCancellationRequested && Step() is { } cost)
            {
                worked += cost + await WaitUntilSentAsync(cancellation).ConfigureAwait(false);
                if (worked >= s_maxWork && s_pauseShare > 0)
                {
                    // Leave processor time to writes and elections, which are more urgent.
                    await Task.Delay(worked * s_pauseShare, cancellation).ConfigureAwait(false);
                    worked = TimeSpan.Zero;
                }
            }
        }
    }

    /// <summary>
    /// Waits until the clients of the last step have received their events, up to a limit, and returns the time that this took.
    /// Encoding and sending use more processor time than reading, so that time counts as work.
    /// </summary>
    private async Task<TimeSpan> WaitUntilSentAsync(CancellationToken cancellation)
    {
        long start = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(start) < s_maxSending && AnySends())
        {
            await Task.Delay(1, cancellation).ConfigureAwait(false);
        }

        return Stopwatch.GetElapsedTime(start);
    }

    private bool AnySends()
    {
        lock (hub.Lock)
        {
            return _served.Any(stream => stream.IsSending);
        }
    }

    /// <summary>
    /// Reads the next part of the history for some watchers and queues the matching events on their streams. Returns the cost of
    /// that as a time, including an estimate for sending. Returns null if no watcher is ready.
    /// </summary>
    public TimeSpan? Step()
    {
        long start = Stopwatch.GetTimestamp();
        List<Watcher> watchers;
        long allowance;
        lock (hub.Lock)
        {
            _served.Clear();
            watchers = DequeueNext();
            allowance = hub.Memory.Allowance;
        }

        if (watchers.Count == 0)
        {
            return null;
        }

        long sent = 0;
        try
        {
            var found = new Dictionary<Watcher, List<WatchEvent>>();
            StoreReading reading = keyspace.BeginRead();
            long compacted = reading.Compacted, through;
            try
            {
                through = Read(reading, Math.Max(watchers.Min(watcher => watcher.Next), compacted), watchers, found, allowance);
            }
            finally
            {
                reading.Rows.Release();
            }

            lock (hub.Lock)
            {
                foreach (Watcher watcher in watchers)
                {
                    // Skip watchers that were cancelled or whose clients have disconnected in the meantime.
                    if (watcher.Stream.Owns(watcher))
                    {
                        sent += Deliver(watcher, reading.Revision, compacted, through, found.GetValueOrDefault(watcher));
                    }
                }

                MakeReady(watchers);
            }
        }
        catch (Exception error)
        {
            // End these streams with the error. Their clients reconnect and resume at their last revision.
            lock (hub.Lock)
            {
                watchers.ForEach(watcher => watcher.Stream.Fail(error));
            }
        }

        // Encoding and sending take about a nanosecond per byte.
        return Stopwatch.GetElapsedTime(start) + TimeSpan.FromMicroseconds(sent / 1000.0);
    }

    /// <summary>
    /// Queues the events that were found for a watcher, and moves the watcher behind the last revision that was read. Returns the
    /// size of the events in bytes.
    /// </summary>
    private long Deliver(Watcher watcher, long revision, long compacted, long through, List<WatchEvent>? events)
    {
        if (watcher.Next < compacted)
        {
            watcher.IsCompacted = true;
            watcher.Stream.Enqueue(new WatchOutput { WatchId = watcher.Id, Canceled = true, CompactRevision = compacted });
            return 0;
        }

        if (events is not null)
        {
            watcher.WasActive = true;
            watcher.Stream.Enqueue(WatchOutput.Of(watcher, revision, events));
            _served.Add(watcher.Stream);
        }

        watcher.Next = Math.Max(watcher.Next, through + 1);
        hub.Sync(watcher);
        return events?.Sum(change => (long)change.Size) ?? 0;
    }

    private void MakeReady(List<Watcher> watchers)
    {
        WatchStream? last = null;
        foreach (Watcher watcher in watchers)
        {
            if (watcher.Stream != last)
            {
                MakeReady(last = watcher.Stream);
            }
        }
    }

    /// <summary>
    /// Selects the watchers for the next step: usually those that lag least, in every fourth step those that lag most. Watchers
    /// at similar revisions are served together.
    /// </summary>
    private List<Watcher> DequeueNext()
    {
        var taken = new List<Watcher>();
        foreach (Watcher watcher in ++_steps % StepsPerLast == 0 ? _ready.Reverse() : _ready)
        {
            if (taken.Count == MaxWatchers || (taken.Count > 0 && Math.Abs(watcher.Next - taken[0].Next) >= MaxRevisions))
            {
                break;
            }

            taken.Add(watcher);
        }

        taken.ForEach(watcher => _ready.Remove(watcher));
        return taken;
    }

    /// <summary>
    /// Collects the events for the watchers from the history. Stops only between two revisions. Returns the last revision that
    /// was read.
    /// </summary>
    private static long Read(in StoreReading reading, long from, List<Watcher> watchers,
        Dictionary<Watcher, List<WatchEvent>> found, long allowance)
    {
        var set = new WatcherSet();
        watchers.ForEach(set.Add);
        var matching = new List<Watcher>();
        long current = reading.Revision, last = 0, through = current, bytes = 0;
        int revisions = 0;
        reading.Rows.VisitRows(from, (main, sub, isTombstone, row) =>
        {
            if (main > current)
            {
                return false;
            }

            if (main != last)
            {
                if (++revisions > MaxRevisions || bytes >= allowance)
                {
                    through = last;
                    return false;
                }

                last = main;
            }

            RowParts parts = RowCodec.Decode(row);
            if (parts.Key.Length == 0)
            {
                return true;
            }

            matching.Clear();
            set.Find(parts.Key, matching);
            WatchEvent? made = null;
            foreach (Watcher watcher in matching)
            {
                if (main < watcher.Next || !watcher.Wants(isTombstone))
                {
                    continue;
                }

                if (made is null)
                {
                    var change = new Change(parts.Key.ToArray(), isTombstone ? null : row.ToArray(), parts.Created);
                    made = new WatchEvent(change, main);
                }

                // Count the event once per watcher, because it is sent to each client.
                bytes += made.Size;

                if (!found.TryGetValue(watcher, out List<WatchEvent>? events))
                {
                    found[watcher] = events = [];
                }

                events.Add(made);
            }

            return true;
        });
        return through;
    }
}
