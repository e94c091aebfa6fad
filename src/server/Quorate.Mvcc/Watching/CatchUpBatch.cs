using System.Diagnostics;
using Quorate.Fairness;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Mvcc.Reading;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// The events that one step of <c>CatchUp</c> reads from the store for some watchers. Their memory is reserved before they are
/// read.
/// </summary>
/// <remarks>
/// A batch contains only whole revisions: if a revision does not fit, all its events are removed again. A watcher's position is a
/// main revision, and so is the point at which a client resumes a watch. Neither can express half a revision, so the other half
/// would be lost or the first half repeated.
/// </remarks>
internal sealed class CatchUpBatch : IDisposable
{
    public const int MaxRevisions = 1000;

    private const int MaxRows = 4 * MaxRevisions;

    /// <summary>
    /// If a <c>Route</c> (a watched key or prefix) has at most this many watchers in the batch, each row is tested against their
    /// ranges and filters, and skipped if none wants it. With more watchers, all rows of the route are collected without that
    /// test.
    /// </summary>
    private const int FewWatchers = 8;

    private readonly Dictionary<WatchGroup, Interest> _interests = [];
    private readonly RouteTable<Interest> _routes = new();
    private readonly List<KeyRange> _ranges = [];
    private readonly long _maxBytes;
    private EventReservation? _memory;
    private DeletedKeyLimiter? _deletedKeys;

    /// <summary>What this batch has added to <see cref="DeletedKeyLimiter.BytesInTransit"/>.</summary>
    private long _bytesInTransit;

    private long _from = long.MaxValue;

    /// <summary>The newest revision in the view of the database from which this batch reads.</summary>
    private long _last;

    /// <summary>The caller must hold the lock of the watchers' feed.</summary>
    /// <param name="maxBytes">
    /// The batch reads no further revision once it has this many bytes to send. An event counts once for each watcher of its
    /// route.
    /// </param>
    public CatchUpBatch(List<Watcher> watchers, long maxBytes)
    {
        _maxBytes = maxBytes;
        foreach (Watcher watcher in watchers)
        {
            if (!_interests.TryGetValue(watcher.Group, out Interest? interest))
            {
                _routes[Route.Of(watcher.Range, out _)] = _interests[watcher.Group] = interest = new Interest([], new());
            }

            if (interest.Watchers is not [{ IsExact: true }, ..])
            {
                _ranges.Add(watcher.Range);
            }

            interest.Watchers.Add(watcher);
            Watchers.Enqueue((watcher, watcher.Next));
            _from = Math.Min(_from, watcher.Next);
        }
    }

    /// <summary>
    /// The watchers that have not got their events yet, each with the first revision that it lacked at the start.
    /// </summary>
    public Queue<(Watcher Watcher, long Next)> Watchers { get; } = [];

    /// <summary>The revision of the store when it was read.</summary>
    public long Revision { get; private set; }

    public long Compacted { get; private set; }

    /// <summary>
    /// The first revision that the batch can read; watchers that need an earlier one are cancelled as compacted. It is the
    /// compaction revision of the view that is read (-1 if there was none), which may be an old view from
    /// <see cref="PreCompactionViews"/>. It is <c>Compacted + 1</c> if the events of a compacted revision do not fit into the
    /// heap.
    /// </summary>
    public long First { get; private set; }

    /// <summary>The last revision that the batch covers completely. A watcher that gets its events continues after it.</summary>
    public long Through { get; private set; }

    /// <summary>Why the store could not be read; null if it could.</summary>
    public Exception? Error { get; private set; }

    /// <summary>The time that reading has taken, plus an estimate of the time that sending the events will take.</summary>
    public TimeSpan Cost { get; private set; }

    /// <summary>
    /// Whether the memory budget had no room to read the first revision, or to queue the events for some watcher. <c>CatchUp</c>
    /// then waits for memory before its next step.
    /// </summary>
    public bool WasRefused { get; set; }

    /// <summary>Whether the memory budget had no room to read the first revision. The batch then has no events.</summary>
    public bool IsUnread => Shortfall is not null;

    /// <summary>
    /// If there was no memory to read the first revision: that revision, and the bytes that it needs. Otherwise null.
    /// </summary>
    public (long From, long Bytes)? Shortfall { get; private set; }

    /// <summary>Returns the events that a watcher wants and has not received yet; null if there are none.</summary>
    public EventList? EventsOf(Watcher watcher)
    {
        EventList? events = _interests[watcher.Group].Events.SelectFor(watcher);
        events?.Held.Memory ??= _memory;
        return events;
    }

    /// <summary>
    /// Ends this batch's hold on the memory that is reserved for its events. The memory stays charged for as long as an output
    /// queue holds the events.
    /// </summary>
    public void Dispose()
    {
        ReleaseMemory();
        _deletedKeys?.AddInTransit(-_bytesInTransit);
        _bytesInTransit = 0;
    }

    /// <param name="shortfall">
    /// The <c>Shortfall</c> of the previous batch. If this batch starts at the same revision, its size is then known, and it need
    /// not be measured again at each retry.
    /// </param>
    public void Read(WatchHub hub, Account account, (long From, long Bytes)? shortfall)
    {
        const double BytesPerMicrosecond = 250;
        long start = Stopwatch.GetTimestamp();
        _deletedKeys = hub.Keyspace.DeletedKeys;
        try
        {
            IndexAndRowsView reading = hub.Keyspace.BeginRead();
            (BackendView Rows, long, long)? kept = _from < reading.Compacted ? hub.History.Find(_from) : null;
            try
            {
                (BackendView rows, First, _last) = kept ?? (reading.Rows, reading.Compacted, reading.Revision);

                // A compaction may have happened since BeginRead. The view that History has kept for it is then newer than the
                // one from BeginRead, so take the higher value of the two for both revisions.
                (Revision, Compacted) = (Math.Max(reading.Revision, _last), Math.Max(reading.Compacted, First));
                long needed = shortfall?.From == _from && _from >= First ? shortfall.Value.Bytes : 0;
                long bytes = Math.Min(ReserveAndCollect(hub, rows, reading.Root, account, needed), _maxBytes);
                Cost = Stopwatch.GetElapsedTime(start) + TimeSpan.FromMicroseconds(bytes / BytesPerMicrosecond);
            }
            finally
            {
                reading.Rows.Release();
                kept?.Rows.Release();
            }
        }
        catch (Exception error)
        {
            Error = error;
        }
    }

    /// <summary>Reserves memory and collects the events. Returns about how many bytes will be sent.</summary>
    /// <param name="size">The size in bytes of the first revision; 0 if it is not known.</param>
    private long ReserveAndCollect(WatchHub hub, BackendView store, KeyIndexView keys, Account account, long size)
    {
        long room = 0, sent = 0;
        if (size == 0)
        {
            room = Math.Min(2 * _maxBytes, account.Budget.QueueLimit / 16);

            // The size of the events is not known yet, and this reservation is only a guess. So make it only if the budget has
            // ample room, and do not evict other clients' events for it.
            bool isFree = account.Budget.Queues.Used + room <= account.Budget.QueueLimit / 4 * 3;
            _memory = isFree ? EventReservation.TryReserve(account, this, room) : null;
            room = _memory is null ? EventReservation.SmallSize : room;
            (size, sent) = Collect(hub.Segments, store, keys, room);
        }

        while (size > room)
        {
            // The first revision alone needs more than the reserved bytes. Release them, and ask for its measured size.
            ReleaseMemory();
            if (_from <= Compacted && Through < Compacted && size > hub.Keyspace.Heap.RoomFor(HeapConsumer.Calls))
            {
                // That revision, Through + 1, is at or below the compaction, so the index may no longer have the keys that it
                // deleted. Each event would then need a copy of its key, and the heap has no room for those. So treat the
                // revision as unreadable, which cancels its watchers as compacted.
                (First, Through) = (Compacted + 1, Compacted);
                return 0;
            }

            if ((_memory = EventReservation.TryReserve(account, this, room = size)) is null)
            {
                (Shortfall, WasRefused) = ((_from, size), true);
                return 0;
            }

            (size, sent) = Collect(hub.Segments, store, keys, room);
        }

        _memory?.ShrinkTo(size);
        return sent;
    }

    /// <summary>
    /// Collects whole revisions, up to the limits of a batch, while their events fit into <paramref name="room"/> bytes. Returns
    /// the bytes that the events take in memory, and about how many will be sent. If not even the first revision with events
    /// fits, it collects nothing, and returns the size that this revision needs.
    /// </summary>
    private (long Size, long Sent) Collect(SegmentIndexCache segments, BackendView store, KeyIndexView keys, long room)
    {
        var found = new List<Interest>();
        SharedEventStorage? pages = null;
        long last = 0, bytes = 0, size = 0, earlierSize = 0;
        int revisions = 0, rows = 0;
        Through = _last;
        var scan = new HistoryScan(segments, store, First, _ranges, (main, _, isTombstone, row) =>
        {
            if (main != last && (++revisions > MaxRevisions || rows >= MaxRows || bytes >= _maxBytes || size > room))
            {
                Through = last;
                return false;
            }

            (earlierSize, last, rows) = (main == last ? earlierSize : size, main, rows + 1);
            if (rows % MaxRows == 0)
            {
                ThrowIfAbandoned();
                NoteLongRead(rows, keys);
            }

            RowParts parts = RowCodec.Decode(row);
            if (parts.Key.Length == 0)
            {
                return true;
            }

            WatchEvent? made = null;
            int needed = WatchEvent.SizeOf(parts.Key.Length, isTombstone ? null : row.Length);
            _routes.Find(parts.Key, found);
            foreach (Interest interest in found)
            {
                if (!interest.MayWant(parts.Key, isTombstone))
                {
                    continue;
                }

                // Only the first route pays for the event. Each further route shares it, and adds only a reference.
                (size, needed) = (size + needed, IntPtr.Size);
                if (size <= room)
                {
                    made ??= new WatchEvent(
                        new Change(parts.Key.ToArray(), isTombstone ? null : row.ToArray(), parts.Created), main);
                    interest.Events.Append(made, size, ref pages, keys);
                    bytes += (long)made.Size * interest.Watchers.Count;
                }
            }

            return size <= room || earlierSize == 0;
        });
        long covered = scan.Run(Math.Max(_from, First), _last);
        Through = Math.Min(Through, covered);
        if (size <= room)
        {
            return (size, bytes);
        }

        foreach (Interest interest in _interests.Values)
        {
            interest.Events.RemoveRevision(last);
        }

        pages?.RemoveRevision(last);
        Through = last - 1;
        return (earlierSize > 0 ? earlierSize : size, bytes);
    }

    private void ReleaseMemory()
    {
        _memory?.Leave(this);
        _memory = null;
    }

    /// <summary>
    /// Only a large deletion takes a batch far beyond its usual number of rows. Reading that takes long, and keeps a whole view
    /// of the index meanwhile, so packing must know of it.
    /// </summary>
    private void NoteLongRead(int rows, KeyIndexView keys)
    {
        if (rows > MaxRows && _bytesInTransit == 0)
        {
            _bytesInTransit = keys.Bytes;
            _deletedKeys!.AddInTransit(_bytesInTransit);
        }
    }

    /// <summary>
    /// Stops the read if all its watchers have ended. A revision can have millions of rows, and a client that gives up and
    /// retries would otherwise occupy one thread after another. This needs no lock, because both conditions are final.
    /// </summary>
    private void ThrowIfAbandoned()
    {
        if (Watchers.All(each => each.Watcher.State == WatcherState.Ended || each.Watcher.Stream.Queue.IsClosed))
        {
            throw new OperationCanceledException();
        }
    }

    /// <summary>The watchers of one route, and the events that were found for them.</summary>
    private sealed record Interest(List<Watcher> Watchers, EventList Events)
    {
        public bool MayWant(ReadOnlySpan<byte> key, bool isDelete)
        {
            bool mayWant = Watchers.Count > FewWatchers;
            for (int index = 0; index < Watchers.Count && !mayWant; index++)
            {
                mayWant = Watchers[index].Wants(key, isDelete);
            }

            return mayWant;
        }
    }
}
