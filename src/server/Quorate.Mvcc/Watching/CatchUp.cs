using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Reads past events from the store for the watchers of one caller that lag behind (spec 02 §7). It works in steps, during the
/// turns that the fair scheduler gives to that caller. One step serves all watchers at similar revisions, whichever stream they
/// belong to. A watcher takes part only after its client has received everything sent earlier, so a slow client does not delay
/// the others.
/// </summary>
/// <remarks>
/// A step reads the store without the feed's lock. Meanwhile a watcher can be cancelled, or moved back because its queued events
/// were dropped. So the step records each watcher's position before it reads, and <c>Deliver</c> uses the events only if the
/// position is still the same. Otherwise the watcher would skip the dropped events. A watcher whose next revision can no longer
/// be read is cancelled as compacted; it never continues silently at a later revision.
/// </remarks>
internal sealed class CatchUp(CallerWatchFeed feed)
{
    private const int MaxWatchers = 512;

    /// <summary>
    /// A step reads no further revision once it has this many bytes of events to send. While at least half of the memory budget
    /// is in use, the limit is a sixteenth of this.
    /// </summary>
    private const int MaxBytes = 1024 * 1024;

    /// <summary>
    /// One in this many steps serves the watchers that lag most. The other steps prefer those that lag least, and would otherwise
    /// starve them.
    /// </summary>
    private const int StepsPerLast = 4;

    /// <summary>The working time after which catching up pauses, to leave the processor to writes.</summary>
    private static readonly TimeSpan s_maxWork = TimeSpan.FromMilliseconds(2);

    /// <summary>
    /// The length of a pause as a multiple of the work before it. It limits the catching up of one caller to a quarter of the
    /// machine's processor time. With four or more processors it is 0, because the steps run one at a time and so use at most one
    /// processor.
    /// </summary>
    private static readonly double s_pauseShare = Math.Max(0, (4.0 / Environment.ProcessorCount) - 1);

    private readonly SortedSet<Watcher> _ready = new(LeastBehindFirst);

    /// <summary>
    /// The watchers that the current step reads for. Until the step has served it, such a watcher is neither in <c>_ready</c> nor
    /// in its stream's set of lagging watchers.
    /// </summary>
    private List<Watcher> _reading = [];
    private (long From, long Bytes)? _shortfall;
    private long _steps;
    private bool _isRunning;

    public static IComparer<Watcher> LeastBehindFirst { get; } = Comparer<Watcher>.Create((one, other) =>
        one.Next != other.Next ? other.Next.CompareTo(one.Next) : one.Number.CompareTo(other.Number));

    /// <summary>
    /// Adds a watcher that lags behind. The caller must hold the feed's lock, as for all public methods except
    /// <see cref="StepAtOnce"/>.
    /// </summary>
    public void Add(Watcher watcher)
    {
        watcher.State = WatcherState.Lagging;
        watcher.Stream.Lagging.Add(watcher);
        MakeReady(watcher.Stream);
    }

    public void Remove(Watcher watcher)
    {
        if (!_ready.Remove(watcher))
        {
            watcher.Stream.Lagging.Remove(watcher);
        }
        else
        {
            // The removed watcher may have been the only ready one of its stream. Then no step would visit the stream again, and
            // its other lagging watchers would wait forever. So let one of them take its place.
            MakeReady(watcher.Stream, 1);
        }
    }

    /// <summary>
    /// Moves up to <paramref name="most"/> lagging watchers of a stream to the set from which the next steps choose, if the
    /// stream's output queue is drained. Starts the task that runs the steps if necessary.
    /// </summary>
    public void MakeReady(WatchStream stream, int most = MaxWatchers)
    {
        for (int count = 0; count < most && stream.Queue.IsDrained && stream.Lagging.Min is { } watcher; count++)
        {
            stream.Lagging.Remove(watcher);
            _ready.Add(watcher);
        }

        if (_ready.Count > 0 && !_isRunning && feed.Hub.IsRunning)
        {
            _isRunning = true;
            feed.Hub.Supervisor.Require(WatchHub.TaskName, RunAsync());
        }
    }

    /// <summary>
    /// Returns the lowest revision, at or above <paramref name="first"/>, that a lagging watcher has to read next; null if there
    /// is no such watcher.
    /// </summary>
    public long? OldestFrom(long first, IEnumerable<WatchStream> streams) =>
        streams.Select(stream => stream.Lagging).Append(_ready).Where(set => set.Count > 0)
            .SelectMany(set => set.Reverse().Where(watcher => watcher.Next >= first).Take(1))
            .Concat(_reading.Where(watcher => watcher.Next >= first)).Min(watcher => (long?)watcher.Next);

    /// <summary>Runs a step on this thread. Returns false if no watcher was ready, or if memory was short.</summary>
    public bool StepAtOnce()
    {
        using CatchUpBatch? batch = Read(isInTurn: false);
        if (batch is null)
        {
            return false;
        }

        while (DeliverNext(batch, isInTurn: false))
        {
        }

        return !batch.WasRefused;
    }

    private async Task RunAsync()
    {
        Job job = feed.Account.StartJob();
        TimeSpan worked = TimeSpan.Zero;
        while (true)
        {
            await feed.Hub.Keyspace.Loaded.ConfigureAwait(false);
            await job.TurnAsync();
            if (await StepAsync(job).ConfigureAwait(false) is not (TimeSpan cost, bool wasRefused))
            {
                return;
            }

            // Pause to leave processor time to writes, which are more urgent. The scheduler ranks a job lower the longer it has
            // run, so begin a new job after each pause. Otherwise a long catch-up would wait behind all large range requests of
            // the same caller.
            worked += cost;
            if (wasRefused || worked >= s_maxWork)
            {
                Task memory = wasRefused ? feed.Account.Budget.WaitAsync(CancellationToken.None) : Task.CompletedTask;
                await Task.WhenAll(memory, Task.Delay(worked * s_pauseShare)).ConfigureAwait(false);
                (job, worked) = (feed.Account.StartJob(), TimeSpan.Zero);
            }
        }
    }

    /// <summary>
    /// Reads one batch of the history and delivers it, awaiting a turn of the fair scheduler between watchers. Returns null if no
    /// watcher was ready. It does not return the batch itself, so that its events can be garbage-collected during the following
    /// pause.
    /// </summary>
    private async ValueTask<(TimeSpan Cost, bool WasRefused)?> StepAsync(Job job)
    {
        using CatchUpBatch? batch = Read(isInTurn: true);
        while (batch is not null && DeliverNext(batch, isInTurn: true))
        {
            await job.TurnAsync();
        }

        return batch is null ? null : (batch.Cost, batch.WasRefused);
    }

    /// <summary>Reads the next batch of the history for some watchers. Returns null if none is ready.</summary>
    private CatchUpBatch? Read(bool isInTurn)
    {
        CatchUpBatch batch;
        lock (feed.Lock)
        {
            if (_ready.Count == 0)
            {
                _isRunning &= !isInTurn;
                return null;
            }

            batch = new CatchUpBatch(_reading = DequeueNext(), feed.Account.HasSpareMemory ? MaxBytes : MaxBytes / 16);
        }

        batch.Read(feed.Hub, feed.Account, _shortfall);
        _shortfall = batch.Shortfall;
        return batch;
    }

    /// <summary>Hands the batch's result to its next watcher. Returns false if no watcher was left.</summary>
    private bool DeliverNext(CatchUpBatch batch, bool isInTurn)
    {
        lock (feed.Lock)
        {
            if (!batch.Watchers.TryDequeue(out (Watcher Watcher, long Next) taken))
            {
                _reading = [];
                return false;
            }

            feed.IsInTurn = isInTurn;
            if (taken.Watcher.State == WatcherState.Reading)
            {
                Deliver(taken.Watcher, taken.Next, batch);
            }

            // A stream's lagging watchers normally become ready when its client takes a response. If this step queued nothing for
            // the stream, that will not happen, so make the next one ready here.
            MakeReady(taken.Watcher.Stream, 1);
            feed.IsInTurn = false;
            return true;
        }
    }

    /// <summary>
    /// Hands the result of a read to one watcher: queues its events and advances it, lets it try again later, or ends it if the
    /// read failed or its revision is compacted.
    /// </summary>
    /// <param name="next">The revision from which the history was read for the watcher.</param>
    private void Deliver(Watcher watcher, long next, CatchUpBatch batch)
    {
        WatchStreamSendQueue queue = watcher.Stream.Queue;
        if (batch.Error is { } error)
        {
            // The store could not be read, so fail the whole stream. The client reconnects and resumes at its last revision.
            watcher.State = WatcherState.Ended;
            watcher.Stream.Fail(error);
        }
        else if (watcher.Next != next || batch.IsUnread)
        {
            // Either the watcher was moved back during the read, because its queued events were dropped, or there was no memory
            // for the read. In both cases a later step reads for it again.
            Add(watcher);
        }
        else if (next < batch.First || (next == batch.First && watcher.Stream.NeedsEveryDeletion) || watcher.StartsCompacted)
        {
            watcher.State = WatcherState.Ended;
            queue.AddAnswer(new WatchOutput { WatchId = watcher.Id, Canceled = true, CompactRevision = batch.Compacted });
        }
        else if (batch.EventsOf(watcher) is { } events && !queue.TryAddEvents(watcher, batch.Revision, events))
        {
            batch.WasRefused |= queue.IsDrained;
            Add(watcher);
        }
        else
        {
            watcher.Next = Math.Max(next, batch.Through + 1);
            feed.Sync(watcher);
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
            if (taken.Count == MaxWatchers
                || (taken.Count > 0 && Math.Abs(watcher.Next - taken[0].Next) >= CatchUpBatch.MaxRevisions))
            {
                break;
            }

            taken.Add(watcher);
        }

        foreach (Watcher watcher in taken)
        {
            _ready.Remove(watcher);
            watcher.State = WatcherState.Reading;
        }

        return taken;
    }
}
