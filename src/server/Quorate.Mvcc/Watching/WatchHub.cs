using System.Collections.Concurrent;
using System.ComponentModel;
using System.Threading.Channels;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Distributes changes to watchers (spec 02 §7). Writes do not wait for this: the applier only adds its changes to a queue.
/// Events that a slow client has no room for are dropped, and its watchers read them from the store later.
/// </summary>
/// <remarks>
/// The applier thread adds to the queue, which is thread-safe. Everything else is guarded by the lock, including the watchers and
/// the queues of all streams. The number of watchers is also read without the lock, to skip work when there are none.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class WatchHub
{
    private const int LongQueue = 4096;

    private readonly Keyspace _keyspace;
    private readonly ConcurrentQueue<(long Revision, IReadOnlyList<Change> Changes)> _queue = new();
    private readonly Channel<bool> _signal =
        Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly Lock _lock = new();
    private readonly WatcherSet _synced = new();
    private readonly HashSet<WatchStream> _streams = [];
    private readonly List<Watcher> _found = [];
    private readonly CatchUp _catchUp;
    private long _dispatched;
    private long _created;
    private int _watchers;
    private volatile bool _isRunning;

    /// <param name="memory">
    /// The total size of events that may be queued for clients, in bytes; null for a share of the process's memory.
    /// </param>
    public WatchHub(Keyspace keyspace, long? memory = null)
    {
        _keyspace = keyspace;
        _catchUp = new CatchUp(this, keyspace);
        Memory = new WatchMemory(memory ?? WatchMemory.DefaultBudget);
        _dispatched = keyspace.Revision;
        keyspace.Changed += Append;
        keyspace.Replaced += OnReplaced;
    }

    /// <summary>The number of watchers on all streams.</summary>
    public int WatcherCount => Volatile.Read(ref _watchers);

    public int StreamCount
    {
        get
        {
            lock (_lock)
            {
                return _streams.Count;
            }
        }
    }

    /// <summary>The number of events that are queued for clients.</summary>
    public int PendingEventCount
    {
        get
        {
            lock (_lock)
            {
                return _streams.Sum(stream => stream.PendingEventCount);
            }
        }
    }

    /// <summary>The number of watchers that lag behind and read from the store.</summary>
    public int SlowWatcherCount
    {
        get
        {
            lock (_lock)
            {
                return _watchers - _synced.Count;
            }
        }
    }

    internal Lock Lock => _lock;

    internal Keyspace Keyspace => _keyspace;

    internal WatchMemory Memory { get; }

    /// <summary>Opens a stream of watches. The caller must dispose it.</summary>
    public WatchStream Open()
    {
        var stream = new WatchStream(this);
        lock (_lock)
        {
            _streams.Add(stream);
        }

        return stream;
    }

    /// <summary>
    /// Distributes changes until the task is cancelled. If it is not running, <see cref="Dispatch()"/> and
    /// <see cref="WatchStream.TryRead"/> do its work; tests and the simulator use that.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        _isRunning = true;
        try
        {
            Task catchingUp = Task.Run(() => _catchUp.RunAsync(cancellation), cancellation);
            await Task.WhenAll(catchingUp, DispatchAsync(cancellation)).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The member is shutting down.
        }

        _isRunning = false;
    }

    /// <summary>Distributes all changes that are in the queue.</summary>
    public void Dispatch()
    {
        while (!_queue.IsEmpty)
        {
            lock (_lock)
            {
                DispatchSome(64);
            }
        }
    }

    /// <summary>
    /// Returns the previous key-value pairs of the events from index <paramref name="first"/> on, in encoded form. A pair is null
    /// if the key did not exist or the revision is compacted. After about <paramref name="bytes"/> bytes it stops at the end of
    /// the revision, so the result may cover only some of the events.
    /// </summary>
    public IReadOnlyList<byte[]?> PreviousOf(IReadOnlyList<WatchEvent> events, int first, long bytes)
    {
        var previous = new List<byte[]?>();
        StoreReading reading = _keyspace.BeginRead();
        try
        {
            for (int index = first; index < events.Count; index++)
            {
                WatchEvent change = events[index];
                if (bytes <= 0 && change.Revision != events[index - 1].Revision)
                {
                    break;
                }

                byte[]? pair = change.HasPrevious ? Keyspace.PairAt(reading, change.Change.Key, change.Revision - 1) : null;
                previous.Add(pair);
                bytes -= pair?.Length ?? 0;
            }
        }
        finally
        {
            reading.Rows.Release();
        }

        return previous;
    }

    /// <summary>Returns a unique number for a new watcher. The caller must hold the lock.</summary>
    internal long NextNumber() => ++_created;

    internal void Register(Watcher watcher)
    {
        lock (_lock)
        {
            DispatchSome(int.MaxValue);
            Interlocked.Increment(ref _watchers);
            Sync(watcher);
        }
    }

    internal void Unregister(Watcher watcher)
    {
        Interlocked.Decrement(ref _watchers);
        if (watcher.IsSynced)
        {
            _synced.Remove(watcher);
        }
        else
        {
            _catchUp.Remove(watcher);
        }
    }

    /// <summary>
    /// Lets the lagging watchers of a stream continue, because nothing is queued for its client any more. The caller must hold
    /// the lock.
    /// </summary>
    internal void MakeReady(WatchStream stream) => _catchUp.MakeReady(stream);

    /// <summary>
    /// Runs a step of catching up on the caller's thread, if <see cref="RunAsync"/> is not running. Returns false if there was
    /// nothing to do.
    /// </summary>
    internal bool CatchUpInline() => !_isRunning && _catchUp.Step() is not null;

    internal void Close(WatchStream stream)
    {
        lock (_lock)
        {
            _streams.Remove(stream);
            foreach (Watcher watcher in stream.Watchers)
            {
                Unregister(watcher);
            }
        }
    }

    /// <summary>
    /// Distributes all queued changes to the synced watchers and returns the last revision. The caller must hold the lock.
    /// </summary>
    internal long DispatchAll()
    {
        DispatchSome(int.MaxValue);
        return _dispatched;
    }

    /// <summary>
    /// Marks a watcher as synced if it has received everything so far. Otherwise lets it catch up from the store. The caller must
    /// hold the lock.
    /// </summary>
    internal void Sync(Watcher watcher)
    {
        if (watcher.Next > _dispatched || IsPlanted(Bug.WatchGapAtCatchUp))
        {
            watcher.IsSynced = true;
            _synced.Add(watcher);
        }
        else
        {
            _catchUp.Add(watcher);
        }
    }

    private async Task DispatchAsync(CancellationToken cancellation)
    {
        while (await _signal.Reader.WaitToReadAsync(cancellation).ConfigureAwait(false))
        {
            _signal.Reader.TryRead(out _);
            Dispatch();
        }
    }

    private void Append(long revision, IReadOnlyList<Change> changes)
    {
        if (Volatile.Read(ref _watchers) == 0 && SkipIfUnwatched(revision))
        {
            return;
        }

        _queue.Enqueue((revision, changes));
        if (Volatile.Read(ref _watchers) > 0 || _queue.Count > LongQueue)
        {
            _signal.Writer.TryWrite(true);
        }
    }

    /// <summary>
    /// Skips the revision if there are no watchers and the queue is empty. Without watchers, the lock is rarely contended.
    /// </summary>
    private bool SkipIfUnwatched(long revision)
    {
        lock (_lock)
        {
            if (_watchers > 0 || !_queue.IsEmpty)
            {
                return false;
            }

            _dispatched = revision;
            return true;
        }
    }

    private void DispatchSome(int revisions)
    {
        for (; revisions > 0 && _queue.TryDequeue(out (long Revision, IReadOnlyList<Change> Changes) next); revisions--)
        {
            _dispatched = next.Revision;
            if (_synced.Count > 0)
            {
                Dispatch(next.Revision, next.Changes);
            }
        }
    }

    private void Dispatch(long revision, IReadOnlyList<Change> changes)
    {
        Dictionary<Watcher, List<WatchEvent>>? several = changes.Count > 1 ? [] : null;
        foreach (Change change in changes)
        {
            _found.Clear();
            _synced.Find(change.Key, _found);
            if (_found.Count == 0)
            {
                continue;
            }

            var made = new WatchEvent(change, revision);
            IReadOnlyList<WatchEvent>? single = several is null ? [made] : null;
            foreach (Watcher watcher in _found)
            {
                if ((revision < watcher.Next && !IsPlanted(Bug.FutureWatchersHearThePast)) || !watcher.Wants(change.IsDelete))
                {
                    continue;
                }

                if (single is not null)
                {
                    Deliver(watcher, revision, single);
                }
                else if (several!.TryGetValue(watcher, out List<WatchEvent>? events))
                {
                    events.Add(made);
                }
                else
                {
                    several[watcher] = [made];
                }
            }
        }

        foreach ((Watcher watcher, List<WatchEvent> events) in several ?? [])
        {
            Deliver(watcher, revision, events);
        }
    }

    private void Deliver(Watcher watcher, long revision, IReadOnlyList<WatchEvent> events)
    {
        if (watcher.Stream.IsFullFor(revision) && IsPlanted(Bug.SlowWatchersMissEvents))
        {
            return;
        }

        if (watcher.Stream.IsFullFor(revision))
        {
            // There is no room for this event. The watcher reads it from the store when its client has received the queued
            // events.
            watcher.Next = Math.Max(watcher.Next, revision);
            MoveToCatchUp(watcher);
            return;
        }

        watcher.Next = revision + 1;
        watcher.WasActive = true;
        watcher.Stream.Enqueue(WatchOutput.Of(watcher, revision, events));
    }

    private void MoveToCatchUp(Watcher watcher)
    {
        watcher.IsSynced = false;
        _synced.Remove(watcher);
        _catchUp.Add(watcher);
    }

    /// <summary>
    /// Called after a snapshot has replaced the store. Each watcher keeps its position and catches up from the new store.
    /// </summary>
    private void OnReplaced()
    {
        lock (_lock)
        {
            // Synced watchers are up to date with the old store, even if the last changes did not concern them.
            long next = _dispatched + 1;
            _queue.Clear();
            _dispatched = _keyspace.Revision;
            foreach (WatchStream stream in _streams)
            {
                foreach (Watcher watcher in stream.Watchers)
                {
                    if (watcher.IsSynced && watcher.Next <= _dispatched && !IsPlanted(Bug.WatchersMissSnapshots))
                    {
                        watcher.Next = Math.Max(watcher.Next, next);
                        MoveToCatchUp(watcher);
                    }
                }
            }
        }
    }
}
