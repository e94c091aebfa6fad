using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// The queue of work that a <c>CallerWatchFeed</c> has still to do, in the order of the revisions. Each piece of work is an
/// iterator whose steps yield their costs. If the feed cannot keep up, the backlog drops new events and queues a gap instead: a
/// note of the revisions that were left out, which the watchers then read from the store. It is thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// A gap stands in the queue where its events would have stood, so the feed handles it before any later event or progress
/// response. It grows only while it is the last item and the feed has not taken it. If it grew later, the feed might already have
/// passed a watcher that needs the added revisions, and that watcher would miss them.
/// </para>
/// <para>
/// The methods that add work return true if the feed was idle. The thread that gets true must call
/// <see cref="CallerWatchFeed.Run"/>. No other thread gets true until <c>Take</c> finds the queue empty, so work is neither run
/// twice nor left waiting.
/// </para>
/// </remarks>
internal sealed class Backlog(CallerWatchFeed feed, Account account)
{
    /// <summary>The approximate size in bytes of a piece of work without its events.</summary>
    private const int Overhead = 160;

    private const long MaxBytes = 16 * 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Queue<(IEnumerator<int> Steps, long Bytes)> _work = new();
    private readonly BudgetedByteCounter _memory = account.CountQueue(evict: null);

    /// <summary>
    /// The gap at the end of the queue, which further revisions may still extend. It is null if the queue is empty or ends with
    /// other work.
    /// </summary>
    private Gap? _gap;
    private long _bytes;
    private long _revision;
    private bool _isBusy;

    public bool IsBusy => Volatile.Read(ref _isBusy);

    public bool Add(IEnumerator<int> steps)
    {
        lock (_lock)
        {
            return Enqueue(steps, 0);
        }
    }

    /// <summary>
    /// Queues the delivery of one revision's events to a group of watchers. If the backlog ends with a gap, or has no room for
    /// another revision, it records the revision as a gap instead, and the watchers read it from the store. Returns true if the
    /// feed was idle, and must be run.
    /// </summary>
    public bool AddEvents(WatchGroup group, EventList events)
    {
        long revision = events[0].Revision;
        lock (_lock)
        {
            // Only the events that are already queued count towards the limit. All feeds share the new events, and a feed with an
            // empty backlog must be able to accept a revision of any size.
            bool isFull = _bytes > Math.Min(MaxBytes, account.Budget.Limit / 8);
            if (_gap is not null || (revision != _revision && (isFull || !_memory.TryGrowTo(_bytes))))
            {
                return LeaveOut(revision, revision);
            }

            _revision = revision;
            feed.Hub.Keyspace.DeletedKeys.AddInTransit(events.Held.DeletedKeyBytes);
            return Enqueue(feed.Deliver(group, events), Overhead + events.Bytes);
        }
    }

    /// <summary>
    /// Notes that the feed does not get the events of these revisions, both ends included, so that its watchers read them from
    /// the store. Returns true if the feed was idle, and must be run.
    /// </summary>
    public bool AddGap(long from, long through)
    {
        lock (_lock)
        {
            return LeaveOut(from, through);
        }
    }

    /// <summary>Takes the next piece of work. Returns null if there is none; the feed is then idle.</summary>
    public IEnumerator<int>? Take()
    {
        lock (_lock)
        {
            _isBusy = _work.TryDequeue(out (IEnumerator<int> Steps, long Bytes) next);
            _gap = _work.Count == 0 ? null : _gap;
            _memory.ShrinkTo(_bytes -= next.Bytes);
            return next.Steps;
        }
    }

    private bool LeaveOut(long from, long through)
    {
        if (_gap is not null)
        {
            _gap.Through = through;
            return false;
        }

        var gap = new Gap { Through = through };
        bool wasIdle = Enqueue(feed.FallBehind(from, () => gap.Through), 0);
        _gap = gap;
        return wasIdle;
    }

    private bool Enqueue(IEnumerator<int> steps, long bytes)
    {
        bool wasIdle = !_isBusy;
        _work.Enqueue((steps, bytes));
        (_bytes, _gap, _isBusy) = (_bytes + bytes, null, true);
        return wasIdle;
    }

    private sealed class Gap
    {
        public long Through { get; set; }
    }
}
