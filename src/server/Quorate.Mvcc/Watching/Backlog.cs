using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// The work that a feed has still to do, in the order of the revisions. Each piece of work is a sequence of steps, which yield
/// their costs. If the feed cannot keep up, the backlog notes only which revisions it has left out. It is thread-safe.
/// </summary>
/// <remarks>
/// The methods that add work return true if the feed was idle. The caller must then call <see cref="WatchFeed.Run"/>.
/// </remarks>
internal sealed class Backlog(WatchFeed feed, Account account)
{
    /// <summary>The approximate size in bytes of a piece of work without its events.</summary>
    private const int Overhead = 160;

    private const long MaxBytes = 16 * 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Queue<(IEnumerator<int> Steps, long Bytes)> _work = new();
    private readonly Tally _memory = account.CountQueue(evict: null);

    /// <summary>The revisions that were left out, as long as they are the last work in the queue; otherwise null.</summary>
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

    /// <summary>Adds the events of one revision for a group.</summary>
    public bool AddEvents(WatchGroup group, EventList events)
    {
        long revision = events[0].Revision;
        lock (_lock)
        {
            // The newest revision is not counted: all feeds share it, and it must be accepted however large it is.
            bool isFull = _bytes > Math.Min(MaxBytes, account.Budget.Limit / 8);
            if (_gap is not null || (revision != _revision && (isFull || !_memory.TryGrowTo(_bytes))))
            {
                return LeaveOut(revision, revision);
            }

            _revision = revision;
            return Enqueue(feed.Deliver(group, events), Overhead + events.Bytes);
        }
    }

    /// <summary>
    /// Notes that the feed does not get the events of some revisions, so that its watchers read them from the store.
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
