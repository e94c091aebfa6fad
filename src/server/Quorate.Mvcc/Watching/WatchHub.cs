using System.Threading.Channels;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Mvcc.Indexing;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Distributes changes to watchers (spec 02 §7). Writes do not wait for this: the applier only adds its changes to a queue. The
/// hub finds the callers that watch a changed key, and passes the events to their feeds. So its own work does not grow with the
/// number of watchers that a caller has.
/// </summary>
/// <remarks>
/// Revisions reach each feed in order, because only the applier adds to the queue, and each revision is removed and passed to all
/// feeds, as events or as a gap, under the lock. <c>CallerWatchFeed</c> explains why each watcher then gets every event once. The
/// lock guards all but the thread-safe queue. It may be taken under the lock of a feed, but not the other way round.
/// </remarks>
internal sealed class WatchHub
{
    /// <summary>The name under which work for watchers is supervised. It is essential: a failure would lose events.</summary>
    internal const string TaskName = "watches";

    /// <summary>A watched key or prefix is busy if its callers and its queued revisions both exceed this number.</summary>
    private const int BusyThreshold = 16;

    /// <summary>Divides the heap's limit for events in two: half for the queue of changes, half for <c>Segments</c>.</summary>
    private const int EventMemoryDivisor = 2;

    /// <summary>
    /// How often the cache of history segments is cleared. It serves clients that reconnect at about the same time. If they keep
    /// coming for longer, the history is scanned once more in each period.
    /// </summary>
    private static readonly TimeSpan s_segmentLifetime = TimeSpan.FromSeconds(30);

    /// <summary>If a revision has been queued this long, the hub is overloaded, and calls <c>DispatchAllQueued</c>.</summary>
    private static readonly TimeSpan s_maxDelay = TimeSpan.FromSeconds(1);

    private readonly Keyspace _keyspace;

    /// <summary>Returns the limit in bytes for the queue of changes. The cache <c>Segments</c> has the same limit.</summary>
    private readonly Func<long> _maxBytes;

    private readonly ChangeQueue _queue = new();
    private readonly Channel<bool> _signal =
        Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly Lock _lock = new();
    private readonly WatchGroupTable _groups = new();
    private readonly Dictionary<Account, CallerWatchFeed> _feeds = [];
    private readonly List<WatchGroup> _found = [];
    private long _dispatched;
    private int _watchers;
    private int _watchersWithPrevious;
    private long _watcherBytes;
    private volatile bool _isRunning;

    /// <summary>
    /// Set while a revision is distributed, so it stays set if that throws. Some feeds may then lack the revision, and no later
    /// event or progress response may reach a watcher, because it would hide the loss.
    /// </summary>
    private bool _hasFailed;

    public WatchHub(Keyspace keyspace, long? memory = null)
    {
        _keyspace = keyspace;
        Memory = memory;
        _dispatched = keyspace.Revision;
        Segments = new SegmentIndexCache(
            _maxBytes = () => memory / 4 ?? keyspace.Heap.LimitOf(HeapConsumer.Events) / EventMemoryDivisor);
        keyspace.Heap.Register(HeapConsumer.Watchers, () => _watcherBytes);
        keyspace.Heap.Register(HeapConsumer.Events, () => _queue.Bytes + Segments.Bytes);
        History = new PreCompactionViews(keyspace,
            (first, end) => Dispatched < end - 1 || Feeds().Any(feed => feed.MayRead(first, end)));
        keyspace.Compacting += OnCompacting;
        keyspace.Changed += Append;
        keyspace.Replaced += OnReplaced;
    }

    /// <summary>The number of watchers on all streams.</summary>
    public int WatcherCount => Volatile.Read(ref _watchers);

    public int StreamCount => Feeds().Sum(feed => feed.StreamCount);

    /// <summary>The number of events that are queued for clients.</summary>
    public int PendingEventCount => Feeds().Sum(feed => feed.PendingEventCount);

    /// <summary>The number of watchers that lag behind and read from the store.</summary>
    public int SlowWatcherCount => Feeds().Sum(feed => feed.SlowWatcherCount);

    internal Keyspace Keyspace => _keyspace;

    internal Supervisor Supervisor { get; init; } = Supervisor.Default;

    /// <summary>Whether <see cref="RunAsync"/> is running. If not, no work is passed to other threads.</summary>
    internal bool IsRunning => _isRunning;

    /// <summary>
    /// The last revision whose events were passed to the feeds, or are being passed. It must advance before any feed gets the
    /// revision, because <c>CallerWatchFeed.Sync</c> assumes that no feed has seen a later one.
    /// </summary>
    internal long Dispatched => Volatile.Read(ref _dispatched);

    /// <summary>Whether revisions wait in the queue. It takes no lock, so that health checks cannot block on it.</summary>
    internal bool HasUndispatched => !_queue.IsEmpty;

    internal PreCompactionViews History { get; }

    internal SegmentIndexCache Segments { get; }

    /// <summary>The memory budget in bytes; null for a share of the heap.</summary>
    internal long? Memory { get; }

    /// <summary>
    /// Distributes changes until the task is cancelled. If it is not running, <see cref="Dispatch()"/> and
    /// <see cref="WatchStream.TryRead"/> do its work; tests and the simulator use that.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        _isRunning = true;
        using var expiry = new Timer(_ => Segments.Clear(), null, s_segmentLifetime, s_segmentLifetime);
        try
        {
            while (await _signal.Reader.WaitToReadAsync(cancellation).ConfigureAwait(false))
            {
                _signal.Reader.TryRead(out _);
                Dispatch();
            }
        }
        catch (OperationCanceledException)
        {
            // The member is shutting down.
        }

        lock (_lock)
        {
            _isRunning = false;
        }

        History.Clear();
        _keyspace.OldStates.BeforeCompaction?.Dispose();
    }

    /// <summary>Distributes all changes that are in the queue.</summary>
    public void Dispatch() => Dispatch(long.MaxValue);

    /// <summary>Opens a stream whose time and memory are charged to an account. The caller must dispose it.</summary>
    internal WatchStream Open(Account account)
    {
        CallerWatchFeed? feed;
        lock (_lock)
        {
            if (!_feeds.TryGetValue(account, out feed))
            {
                _feeds[account] = feed = new CallerWatchFeed(this, account);
            }

            feed.StreamCount++;
        }

        return feed.Open();
    }

    /// <summary>Subtracts a closed stream from its feed's count, and forgets the feed if it has no stream left.</summary>
    internal void Release(CallerWatchFeed feed)
    {
        lock (_lock)
        {
            if (--feed.StreamCount == 0)
            {
                _feeds.Remove(feed.Account);
            }
        }
    }

    /// <summary>
    /// Registers a watcher under its <c>Route</c>, so that its feed gets its events of all revisions after <c>Dispatched</c>.
    /// </summary>
    internal void Register(Watcher watcher, CallerWatchFeed feed)
    {
        Route route = Route.Of(watcher.Range, out bool isExact);
        lock (_lock)
        {
            (watcher.Group, watcher.IsExact) = (_groups.Join(route, feed), isExact);
            Count(watcher, 1);
        }
    }

    internal void Unregister(Watcher watcher)
    {
        lock (_lock)
        {
            Count(watcher, -1);
            _groups.Leave(Route.Of(watcher.Range, out _), watcher.Group);
        }
    }

    /// <summary>
    /// Adds work to a feed's backlog behind all changes so far, exactly between two revisions. The caller must hold no lock. The
    /// work is dropped if distributing has failed.
    /// </summary>
    /// <param name="work">Creates the work, given the last revision whose events precede it in the backlog.</param>
    internal void PostAfterChanges(CallerWatchFeed feed, Func<long, IEnumerator<int>> work)
    {
        Dispatch(_keyspace.Revision);
        bool wasIdle;
        lock (_lock)
        {
            wasIdle = !_hasFailed && feed.Backlog.Add(work(_dispatched));
        }

        if (wasIdle)
        {
            feed.Run();
        }
    }

    private void Count(Watcher watcher, int change)
    {
        long bytes = change * CallerWatchFeed.BytesOf(watcher);
        Interlocked.Add(ref _watchers, change);
        _watchersWithPrevious += watcher.WithPrevious ? change : 0;
        _watcherBytes += bytes;
        watcher.Stream.Footprint?.Add(bytes + HeapPlan.RestOfWatchers(bytes));
        watcher.Counter?.Add(change);
    }

    private CallerWatchFeed[] Feeds()
    {
        lock (_lock)
        {
            return [.. _feeds.Values];
        }
    }

    private void OnCompacting(long revision)
    {
        lock (_lock)
        {
            // Keep the old rows for watchers that are behind. A timer's thread releases them later, so do this only while
            // RunAsync runs. Without RunAsync, as in the simulator, the hub must not depend on other threads.
            if (_isRunning && _watchers > 0)
            {
                History.Keep(revision);
            }

            // Also keep the old index, for the previous values of undelivered events. Not in a nearly full heap, though: the
            // compaction would then free that memory regardless, and end the streams that read from it.
            if (_isRunning && _watchersWithPrevious > 0 && _keyspace.Heap.Fullness <= Indexing.IndexPacker.Urgent)
            {
                _keyspace.OldStates.KeepBeforeCompaction(() => Dispatched >= revision);
            }
        }
    }

    /// <summary>Queues the changes of a revision. The applier calls it.</summary>
    internal void Append(long revision, IReadOnlyList<Change> changes)
    {
        if (Segments.Bytes > 0 && Segments.Bytes > 2 * _maxBytes())
        {
            Segments.Clear();
        }

        if (SkipIfUnwatched(revision, changes))
        {
            return;
        }

        if (_isRunning && !_queue.IsEmpty && _queue.Bytes > 2 * _maxBytes())
        {
            // The queue is at twice its limit, so the hub's task is not keeping up. Empty it on the applier's thread, which
            // delays writes but bounds the memory.
            Dispatch();
        }

        _keyspace.DeletedKeys.AddInTransit(DeletedKeyBytesOf(changes));
        _queue.Enqueue(revision, changes);
        _signal.Writer.TryWrite(true);
    }

    /// <summary>
    /// Marks a revision as dispatched without queueing it, and returns true, if there are no watchers or its only change matches
    /// no watched key or prefix. That saves waking a thread. It returns false if the queue is not empty, because the revision
    /// would overtake others, or if the lock is taken, because the applier should not wait for it.
    /// </summary>
    private bool SkipIfUnwatched(long revision, IReadOnlyList<Change> changes)
    {
        if (!_queue.IsEmpty || !_lock.TryEnter())
        {
            return false;
        }

        try
        {
            if (_hasFailed || (_watchers > 0 && (changes is not [var only] || RoutesOf(only.Key).Count > 0)))
            {
                return false;
            }

            Advance(revision, count: 1);
            return true;
        }
        finally
        {
            _lock.Exit();
        }
    }

    /// <summary>Marks a number of revisions as dispatched, which end with the given one.</summary>
    private void Advance(long through, int count)
    {
        Require(through == _dispatched + count, $"watchers would get revision {through - count + 1} after {_dispatched}");
        Volatile.Write(ref _dispatched, through);
    }

    /// <summary>Returns the first group of each watched key or prefix that matches a key, in a list that is reused.</summary>
    private List<WatchGroup> RoutesOf(byte[] key)
    {
        _groups.Find(key, _found);
        return _found;
    }

    private void Dispatch(long through)
    {
        var idle = new List<CallerWatchFeed>();
        try
        {
            while (Dispatched < through && !_queue.IsEmpty && TryDispatchNext(idle))
            {
                foreach (CallerWatchFeed feed in idle)
                {
                    feed.Run();
                }

                idle.Clear();
            }
        }
        catch (Exception error)
        {
            // Tell the supervisor, because this may be the thread of a request, whose error would reach only one client.
            Supervisor.Fail(TaskName, error);
            throw;
        }
    }

    private bool TryDispatchNext(List<CallerWatchFeed> idle)
    {
        lock (_lock)
        {
            if (_hasFailed || !_queue.TryDequeue(out ChangeQueue.Item next))
            {
                return false;
            }

            _hasFailed = true;
            if ((!_queue.IsEmpty && _queue.Bytes > _maxBytes()) || (_isRunning && next.Age > s_maxDelay))
            {
                DispatchAllQueued(next, idle);
            }
            else
            {
                Advance(next.Revision, count: 1);
                Distribute(next.Revision, next.Changes, idle);
            }

            _hasFailed = false;
            return true;
        }
    }

    /// <summary>
    /// Empties the queue when the hub cannot keep up. Each caller that watches a busy key or prefix (see <c>BusyThreshold</c>)
    /// gets a gap: a note that it must read all queued revisions from the store. All other callers get their events as usual.
    /// </summary>
    private void DispatchAllQueued(ChangeQueue.Item next, List<CallerWatchFeed> idle)
    {
        List<ChangeQueue.Item> queued = [next];
        for (long last = _keyspace.Revision; next.Revision < last && _queue.TryDequeue(out next);)
        {
            queued.Add(next);
        }

        Advance(queued[^1].Revision, queued.Count);
        HashSet<WatchGroup> busy =
        [
            .. queued.SelectMany(item => item.Changes.SelectMany(change => RoutesOf(change.Key)).Distinct())
                .CountBy(route => route)
                .Where(route => route.Value > BusyThreshold && route.Key.OfAllCallers().Count() > BusyThreshold)
                .Select(route => route.Key),
        ];

        // A gap applies to all watchers of a feed, so the feed must not also get the events of its other routes.
        HashSet<CallerWatchFeed> behind = [.. busy.SelectMany(route => route.OfAllCallers()).Select(group => group.Feed)];
        foreach (CallerWatchFeed feed in behind)
        {
            if (feed.Backlog.AddGap(queued[0].Revision, _dispatched))
            {
                idle.Add(feed);
            }
        }

        queued.ForEach(item => Distribute(item.Revision, item.Changes, idle, new LeftOut(busy, behind)));
    }

    /// <summary>Passes a revision's events to the feeds, and adds those that were idle to <c>idle</c>, to be run later.</summary>
    private void Distribute(long revision, IReadOnlyList<Change> changes, List<CallerWatchFeed> idle, LeftOut leftOut = default)
    {
        Dictionary<WatchGroup, EventList>? several = null;
        SharedEventStorage? pages = null;
        KeyIndexView keys = _keyspace.Keys;
        long bytes = 0;
        for (int index = 0; index < changes.Count; index++)
        {
            WatchEvent? made = null;
            Change change = changes[index];
            foreach (WatchGroup first in RoutesOf(change.Key))
            {
                EventList? events = null;
                if (changes.Count == 1 || !(several ??= []).TryGetValue(first, out events))
                {
                    events = new EventList();
                    several?.Add(first, events);
                }

                events.Append(made ??= new WatchEvent(change, revision), bytes, ref pages, keys);
                bytes += made.Size;
                if (several is null)
                {
                    Post(first, events, idle, leftOut);
                }
            }
        }

        if (several is not null)
        {
            foreach ((WatchGroup first, EventList events) in several)
            {
                Post(first, events, idle, leftOut);
            }
        }

        _keyspace.DeletedKeys.AddInTransit(-DeletedKeyBytesOf(changes));
    }

    private static long DeletedKeyBytesOf(IReadOnlyList<Change> changes) => (changes as ChangeList)?.DeletedKeyBytes ?? 0;

    private static void Post(WatchGroup first, EventList events, List<CallerWatchFeed> idle, LeftOut leftOut)
    {
        if (leftOut.Routes?.Contains(first) == true)
        {
            return;
        }

        for (WatchGroup? group = first; group is not null; group = group.Following)
        {
            if (leftOut.Feeds?.Contains(group.Feed) != true && group.Feed.Backlog.AddEvents(group, events))
            {
                idle.Add(group.Feed);
            }
        }
    }

    /// <summary>Called after a snapshot has replaced the store. Each watcher catches up from the new store.</summary>
    private void OnReplaced()
    {
        List<CallerWatchFeed> idle;
        lock (_lock)
        {
            // The snapshot may contain changes that no feed has seen. Synced watchers have everything up to the last dispatched
            // revision, so a gap from there to the new revision makes them read the rest from the new store.
            long from = _dispatched + 1;
            while (_queue.TryDequeue(out ChangeQueue.Item dropped))
            {
                _keyspace.DeletedKeys.AddInTransit(-DeletedKeyBytesOf(dropped.Changes));
            }

            Segments.Clear();
            Volatile.Write(ref _dispatched, _keyspace.Revision);
            idle = [.. _feeds.Values.Where(feed => feed.Backlog.AddGap(from, _dispatched))];
        }

        idle.ForEach(feed => feed.Run());
    }

    /// <summary>The routes and feeds that <c>Distribute</c> skips, because they have got a gap instead of the events.</summary>
    private readonly record struct LeftOut(HashSet<WatchGroup>? Routes, HashSet<CallerWatchFeed>? Feeds);
}
