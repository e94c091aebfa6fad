using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Delivers events to all watchers of one caller. A little work is done at once, on the thread that brings it. More than that is
/// done in the caller's turns, so a caller with very many watchers delays only its own events.
/// </summary>
/// <remarks>Its lock guards the caller's streams and watchers. Each step of work runs under it.</remarks>
internal sealed class WatchFeed
{
    /// <summary>
    /// The budget expects that what it counts takes several times as much in buffers and garbage. Watchers have neither, so only
    /// this fraction of their size is counted.
    /// </summary>
    private const int SizeDivisor = 2;

    /// <summary>The approximate size in bytes of a watcher without its keys.</summary>
    private const int WatcherSize = 280;

    /// <summary>The work in one step, and the most that is done outside a turn. A unit is the delivery to one watcher.</summary>
    private const int StepCost = 128;

    private readonly HashSet<WatchStream> _streams = [];
    private readonly Tally _watcherMemory;
    private IEnumerator<int>? _work;

    /// <summary>The backlog has nothing before this revision.</summary>
    private long _reached;
    private long _created;
    private int _watchers;
    private int _synced;

    public WatchFeed(WatchHub hub, Account account)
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

    /// <summary>The hub's lock guards it.</summary>
    public int StreamCount { get; set; }

    /// <summary>Whether the thread that holds the lock runs in a turn of the caller.</summary>
    public bool IsInTurn { get; set; }

    public int PendingEventCount
    {
        get
        {
            lock (Lock)
            {
                return _streams.Sum(stream => stream.Queue.EventCount);
            }
        }
    }

    public int SlowWatcherCount
    {
        get
        {
            lock (Lock)
            {
                return _watchers - _synced;
            }
        }
    }

    public WatchStream Open()
    {
        var stream = new WatchStream(this);
        lock (Lock)
        {
            _streams.Add(stream);
        }

        return stream;
    }

    /// <summary>Whether a watcher may have to read from the store at a revision from the first on, and before the end.</summary>
    public bool MayRead(long first, long end)
    {
        lock (Lock)
        {
            return (_reached < end && Backlog.IsBusy) || (_synced < _watchers && CatchUp.OldestFrom(first, _streams) < end);
        }
    }

    /// <summary>Works off the backlog. Only the one who has found the feed idle may call this, and must hold no lock.</summary>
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
            // The backlog stays busy, so the feed would never run again.
            Hub.Supervisor.Fail(WatchHub.TaskName, error);
            throw;
        }
    }

    /// <summary>Returns a unique number for a new watcher. The caller must hold the lock, as for all following methods.</summary>
    public long NextNumber() => ++_created;

    /// <summary>Adds a new watcher; returns false if there is no memory for it. It counts like a stream.</summary>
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
    /// Marks a watcher as synced if it has received everything so far. Otherwise lets it catch up from the store.
    /// </summary>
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

    /// <summary>Lets a watcher read the events from a revision on from the store.</summary>
    public void MoveToCatchUp(Watcher watcher, long next)
    {
        Detach(watcher);
        watcher.Next = next;
        if (watcher.State is WatcherState.Synced or WatcherState.Lagging)
        {
            CatchUp.Add(watcher);
        }
    }

    /// <summary>The steps that queue the events of one revision for the synced watchers of a group.</summary>
    public IEnumerator<int> Deliver(WatchGroup group, EventList events)
    {
        // A large revision is filtered in a turn, and not on the hub's thread.
        yield return events.Count / 16;

        // Watchers may come and go between steps. One that is visited twice has already moved past the revision.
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
    }

    /// <summary>The steps that let all synced watchers read some revisions from the store.</summary>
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

    /// <summary>Returns what the budget counts for a watcher, which is half of its size.</summary>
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

    /// <summary>Runs one step unless that means waiting for the lock, because this thread also serves other callers.</summary>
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
        // A job that has run for long waits for all shorter ones of its account. Events must not, so each turn is a new job.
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
