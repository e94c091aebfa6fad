namespace Quorate.Fairness;

/// <summary>The jobs of one account that wait for a turn, and the time that the account has used.</summary>
internal sealed class AccountJobQueue
{
    /// <summary>
    /// One in this many turns goes to the job that has waited longest. Otherwise a steady stream of short jobs, which rank first,
    /// would starve a long one.
    /// </summary>
    private const int TurnsPerOldest = 8;

    private static readonly Comparer<Waiting> s_byRank = Comparer<Waiting>.Create(static (left, right) =>
        left.Rank != right.Rank ? left.Rank.CompareTo(right.Rank) : left.Arrival.CompareTo(right.Arrival));

    private static readonly Comparer<Waiting> s_byArrival =
        Comparer<Waiting>.Create(static (left, right) => left.Arrival.CompareTo(right.Arrival));

    private readonly SortedSet<Waiting> _byRank = new(s_byRank);
    private readonly SortedSet<Waiting> _byArrival = new(s_byArrival);
    private long _added;
    private long _taken;

    /// <summary>
    /// The time that the account's turns have taken, in the units of the scheduler's clock. After the account was idle, the
    /// scheduler raises it to the level of the busy accounts.
    /// </summary>
    public long Used { get; set; }

    public int Count => _byRank.Count;

    /// <param name="rank">Lower ranks leave the queue first.</param>
    public void Add(Job job, Action step, long rank)
    {
        var waiting = new Waiting(job, step, rank, ++_added);
        _byRank.Add(waiting);
        _byArrival.Add(waiting);
    }

    public (Job Job, Action Step) Take()
    {
        Waiting next = (++_taken % TurnsPerOldest == 0 ? _byArrival : _byRank).Min!;
        _byRank.Remove(next);
        _byArrival.Remove(next);
        return (next.Job, next.Step);
    }

    private sealed record Waiting(Job Job, Action Step, long Rank, long Arrival);
}
