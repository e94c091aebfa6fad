using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Delivers events to all watchers of one caller. A small amount of work is done at once, on the thread that brings it. The rest
/// is done in the turns that the fair scheduler gives to the caller, so a caller with very many watchers delays only its own
/// events.
/// </summary>
/// <remarks>
/// <para>
/// A watcher must get each of its events exactly once, in the order of the revisions, or be told that its watch has ended. The
/// invariant is that all its events before <c>Watcher.Next</c> have been queued for the client, and no later ones. A synced
/// watcher gets the later ones from the backlog, and a lagging watcher reads them from the store. Both sources skip the revisions
/// before <c>Next</c>, so no event is repeated when a watcher changes between them.
/// </para>
/// <para>
/// No event is lost at such a change either. A watcher becomes synced only if the hub has not yet begun to distribute the
/// revision <c>Next</c> (see <c>Sync</c>). From then on, each revision that concerns the watcher reaches the backlog in order,
/// either as events or as a gap. At a gap, or if the client's queue is full, the watcher returns to the store at the first
/// revision that it has not received.
/// </para>
/// <para>The feed's lock guards the caller's streams and watchers. Each step of work runs under it.</para>
/// </remarks>
internal sealed class CallerWatchFeed
{
    /// <summary>
    /// A watcher is charged to the memory budget with its size divided by this number. The budget assumes that each byte it
    /// counts causes several more in buffers and garbage, which is not so for watchers.
    /// </summary>
    private const int SizeDivisor = 2;

    /// <summary>The approximate size in bytes of a watcher without its keys.</summary>
    private const int WatcherSize = 280;

    /// <summary>
    /// The amount of work in one step, which is also the most that is done outside a turn of the scheduler. The unit is the cost
    /// of one delivery to one watcher.
    /// </summary>
    private const int StepCost = 128;

    private readonly HashSet<WatchStream> _streams = [];
    private readonly BudgetedByteCounter _watcherMemory;
    private IEnumerator<int>? _work;

    /// <summary>
    /// The revision of the events, or the first revision of the gap, that the feed last began to handle. The backlog has no
    /// earlier revision left.
    /// </summary>
    private long _reached;
    private long _created;
    private int _watchers;
    private int _synced;

    public CallerWatchFeed(WatchHub hub, Account account)
    {
        (Hub, Account) = (hub, account);
        Backlog = new Backlog(this, account);
        CatchUp = new CatchUp(this);
        _watcherMemory = account.CountCalls();
    }

    public WatchHub Hub { get; }

    public Account Account { get; }

    public Lock Lock { get; } = new();

    public Backlog Backlog { get; }

    public CatchUp CatchUp { get; }

    /// <summary>The streams, including closed ones whose watchers are not removed yet. The feed's lock guards them.</summary>
    public IReadOnlyCollection<WatchStream> Streams => _streams;

    /// <summary>The number of open streams. The hub's lock guards it.</summary>
    public int StreamCount { get; set; }

    /// <summary>
    /// Whether the thread that holds the lock is running in one of the turns that the fair scheduler gives to this caller.
    /// </summary>
    public bool IsInTurn { get; set; }

    /// <summary>The events in the queues of all streams. It changes under the lock, and metrics read it without.</summary>
    public int PendingEventCount { get; set; }

    /// <summary>For metrics. It takes no lock, so it can be off while watchers come and go.</summary>
    public int SlowWatcherCount => Math.Max(0, _watchers - _synced);

    public WatchStream Open()
    {
        var stream = new WatchStream(this);
        lock (Lock)
        {
            _streams.Add(stream);
        }

        return stream;
    }

    /// <summary>
    /// Whether a watcher may still have to read a revision from the store that is at least <paramref name="first"/> and below
    /// <paramref name="end"/>. Work in the backlog counts too, unless the feed has already reached that end, because it can make
    /// a synced watcher fall behind.
    /// </summary>
    public bool MayRead(long first, long end)
    {
        lock (Lock)
        {
            return (_reached < end && Backlog.IsBusy) || (_synced < _watchers && CatchUp.OldestFrom(first, _streams) < end);
        }
    }

    /// <summary>
    /// Processes the backlog. Only the thread that got true from one of the backlog's methods for adding work may call this, and
    /// it must hold no lock.
    /// </summary>
    public void Run()
    {
        try
        {
            if (!Hub.IsRunning)
            {
                while (Step(isInTurn: false))
                {
                }
            }
            else if (!TryFinishAtOnce())
            {
                Hub.Supervisor.Require(WatchHub.TaskName, RunInTurnsAsync());
            }
        }
        catch (Exception error)
        {
            // After an exception the backlog is still marked as busy, so nobody would run this feed again, and its watchers would
            // silently get no more events. Report the failure to the supervisor.
            Hub.Supervisor.Fail(WatchHub.TaskName, error);
            throw;
        }
    }

    /// <summary>
    /// Returns a unique number for a new watcher. The feed's lock must be held, as for the following public methods that handle
    /// watchers.
    /// </summary>
    public long NextNumber() => ++_created;

    /// <summary>
    /// Adds a new watcher; returns false if there is no memory for it. Like a new stream, a watcher must leave
    /// <c>StreamHeadroom</c> of the budget free for short calls.
    /// </summary>
    public bool TryAdd(Watcher watcher)
    {
        if (!_watcherMemory.TryAdd(BytesOf(watcher), Account.Budget.StreamHeadroom))
        {
            return false;
        }

        _watchers++;
        Hub.Register(watcher, this);
        Sync(watcher);
        return true;
    }

    public void Remove(Watcher watcher)
    {
        Detach(watcher);
        watcher.State = WatcherState.Ended;
        _watchers--;
        _watcherMemory.Remove(BytesOf(watcher));
        Hub.Unregister(watcher);
    }

    /// <summary>
    /// Marks a watcher as synced if it needs no revision that the hub has already dispatched. Any other watcher goes to
    /// <c>CatchUp</c>, which reads its events from the store, or cancels it if it starts at a compacted revision.
    /// </summary>
    /// <remarks>
    /// The watcher is already registered with the hub, and the hub advances <c>Dispatched</c> before it passes a revision to any
    /// feed. So if <c>Next</c> is above <c>Dispatched</c>, this feed has not yet handled any revision that the watcher needs. The
    /// hub may add one to the backlog at any moment, but delivering it takes the feed's lock, which is held here until the
    /// watcher has joined its group. Without that lock, the revision could be delivered between the comparison and the joining,
    /// and the watcher would miss it.
    /// </remarks>
    public void Sync(Watcher watcher)
    {
        if (watcher.Next > Hub.Dispatched && !watcher.StartsCompacted)
        {
            watcher.State = WatcherState.Synced;
            watcher.Group.Join(watcher);
            _synced++;
        }
        else
        {
            CatchUp.Add(watcher);
        }
    }

    /// <summary>Sets the next revision of a watcher, and lets it read the events from there on from the store.</summary>
    public void MoveToCatchUp(Watcher watcher, long next)
    {
        Detach(watcher);
        watcher.Next = next;
        if (watcher.State is WatcherState.Synced or WatcherState.Lagging)
        {
            CatchUp.Add(watcher);
        }
    }

    /// <summary>
    /// The steps that queue the events of one revision for the synced watchers of a group. The last one ends the transit of their
    /// deleted keys, which the backlog has recorded.
    /// </summary>
    public IEnumerator<int> Deliver(WatchGroup group, EventList events)
    {
        // Report a cost before doing anything. For a large revision it reaches StepCost and ends the step, so that the events are
        // filtered in a turn that the fair scheduler gives to this feed, and not on the hub's thread.
        yield return events.Count / 16;

        // Watchers may join and leave the group between steps. Leaving moves the last watcher to the free index, so a loop from
        // the end misses none, but may visit one twice. That is harmless: its Next is then past this revision, and nothing is
        // selected.
        long revision = _reached = events[0].Revision;
        for (int index = group.Count - 1; index >= 0; index = Math.Min(index, group.Count) - 1)
        {
            Watcher watcher = group[index];
            if (events.SelectFor(watcher) is { } selected)
            {
                if (watcher.Stream.Queue.TryAddEvents(watcher, revision, selected))
                {
                    watcher.Next = revision + 1;
                }
                else
                {
                    MoveToCatchUp(watcher, Math.Max(watcher.Next, revision));
                }
            }

            yield return watcher.WantsAll ? 1 : events.Count;
        }

        Hub.Keyspace.DeletedKeys.AddInTransit(-events.Held.DeletedKeyBytes);
    }

    /// <summary>
    /// The steps that handle a gap in the backlog. Each synced watcher that still needs a revision of the gap begins to read from
    /// the store.
    /// </summary>
    public IEnumerator<int> FallBehind(long from, Func<long> through)
    {
        _reached = from;
        foreach (WatchStream stream in _streams.ToArray())
        {
            foreach (Watcher watcher in stream.Watchers.ToArray())
            {
                if (watcher.State == WatcherState.Synced && watcher.Next <= through())
                {
                    MoveToCatchUp(watcher, Math.Max(watcher.Next, from));
                }

                yield return 2;
            }
        }
    }

    /// <summary>The steps that remove a closed stream and its watchers.</summary>
    public IEnumerator<int> Close(WatchStream stream)
    {
        foreach (Watcher watcher in stream.Watchers)
        {
            Remove(watcher);
            yield return 2;
        }

        _streams.Remove(stream);
        Hub.Release(this);
    }

    /// <summary>
    /// Returns the bytes that the memory budget is charged for a watcher: half of its size (see <c>SizeDivisor</c>).
    /// </summary>
    public static long BytesOf(Watcher watcher) =>
        (WatcherSize + watcher.Range.Start.Length + watcher.Range.End.Length) / SizeDivisor;

    private void Detach(Watcher watcher)
    {
        if (watcher.State == WatcherState.Synced)
        {
            watcher.Group.Leave(watcher);
            _synced--;
        }
        else if (watcher.State == WatcherState.Lagging)
        {
            CatchUp.Remove(watcher);
        }
    }

    /// <summary>
    /// Runs one step on this thread, and returns true if that has emptied the backlog. It returns false if the lock is still
    /// taken after a short spin, because this thread also serves other callers.
    /// </summary>
    private bool TryFinishAtOnce()
    {
        SpinWait spin = default;
        while (!Lock.TryEnter())
        {
            if (spin.NextSpinWillYield)
            {
                return false;
            }

            spin.SpinOnce();
        }

        try
        {
            return !Step(isInTurn: false);
        }
        finally
        {
            Lock.Exit();
        }
    }

    private async Task RunInTurnsAsync()
    {
        // The scheduler ranks a job that has run for long below the shorter jobs of its account. Events must not be delayed like
        // that, so start a new job for each turn.
        Job job = Account.StartJob();
        do
        {
            if (!job.IsCompleted)
            {
                await (job = Account.StartJob()).TurnAsync();
            }
        }
        while (Step(isInTurn: true));
    }

    /// <summary>Does a short part of the backlog. Returns false if the feed has become idle.</summary>
    private bool Step(bool isInTurn)
    {
        lock (Lock)
        {
            IsInTurn = isInTurn;
            bool isBusy = true;
            for (long cost = 0; cost < StepCost && (isBusy = (_work ??= Backlog.Take()) is not null);)
            {
                _work = _work!.MoveNext() ? _work : null;
                cost += _work?.Current ?? 1;
            }

            IsInTurn = false;
            return isBusy;
        }
    }
}
