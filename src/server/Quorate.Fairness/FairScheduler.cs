using System.Numerics;

namespace Quorate.Fairness;

/// <summary>
/// Runs expensive work in short turns, on threads of its own, so that the thread pool stays free for sockets and cheap calls. The
/// next turn goes to the account that has used the least time (start-time fair queueing). Within an account most turns go to the
/// job that has had the least time, so a small call does not wait for the large range reads of the same user.
/// </summary>
/// <param name="maxThreads">With 0, nothing runs unless <see cref="RunTurn"/> is called.</param>
/// <param name="name">The name of its threads.</param>
internal sealed class FairScheduler(int maxThreads, TimeProvider time, string name = "call")
{
    public static readonly TimeSpan Turn = TimeSpan.FromMicroseconds(500);

    [ThreadStatic]
    private static Job? t_job;

    [ThreadStatic]
    private static long t_turnEnd;

    private readonly Lock _gate = new();
    private readonly DedicatedThreadPool? _threads = maxThreads > 0 ? new(name, maxThreads, kept: 2) : null;
    private readonly PriorityQueue<AccountJobQueue, long> _accounts = new();
    private readonly long _turn = (long)(Turn.TotalSeconds * time.TimestampFrequency);

    /// <summary>
    /// The highest used time (<c>AccountJobQueue.Used</c>) with which an account has been taken from the queue for a turn. An
    /// account that was idle is moved forward to this value. Without that, it could save up time while idle, and then keep all
    /// others waiting. Each such account also advances the value by its share of a turn. Otherwise a stream of new accounts would
    /// hold it still, and all go before an account that has had a turn.
    /// </summary>
    private long _virtualTime;

    private long _jobs;
    private int _waiting;
    private Action? _runTurn;

    /// <summary>
    /// The scheduler of this process. It may start one thread for each processor, or two on a single processor.
    /// </summary>
    public static FairScheduler Shared { get; } = new(Math.Max(2, Environment.ProcessorCount), TimeProvider.System);

    /// <summary>
    /// The scheduler of steps that wait for the disk. It has more threads, because a disk serves many reads at once, and
    /// separate ones, so that a slow disk delays no work that is in memory.
    /// </summary>
    public static FairScheduler Disk { get; } = new(maxThreads: 16, TimeProvider.System, "disk-read");

    /// <summary>
    /// Whether a job may run its next step without queueing: it is running on this thread, and its turn has time left. If the
    /// turn is over and no other job waits, it gets another turn at once.
    /// </summary>
    public bool MayContinue(Job job)
    {
        if (t_job != job)
        {
            return false;
        }

        if (time.GetTimestamp() < t_turnEnd)
        {
            return true;
        }

        // Offer the processor to other threads at the end of each turn. A write passes through several threads, and on a busy
        // machine each of them would otherwise wait until this thread's time slice ends.
        Thread.Yield();
        if (Volatile.Read(ref _waiting) > 0)
        {
            return false;
        }

        t_turnEnd = time.GetTimestamp() + _turn;
        return true;
    }

    /// <summary>Queues the next step of a job.</summary>
    public void Enqueue(Job job, Action step)
    {
        lock (_gate)
        {
            AccountJobQueue account = job.Siblings;
            if (account.Count == 0)
            {
                if (account.Used <= _virtualTime)
                {
                    account.Used = _virtualTime;
                    _virtualTime += Math.Max(_turn / (_accounts.Count + 1), 1);
                }

                _accounts.Enqueue(account, account.Used);
            }

            job.Number = job.Number == 0 ? ++_jobs : job.Number;
            account.Add(job, step, RankOf(job));
            _waiting++;
        }

        _threads?.Post(_runTurn ??= () => RunTurn());
    }

    /// <inheritdoc cref="DedicatedThreadPool.Prepare"/>
    public void Prepare() => _threads?.Prepare();

    /// <summary>Runs the next turn on this thread. Returns false if no job waits.</summary>
    public bool RunTurn()
    {
        if (TakeNext() is not ({ } job, { } step))
        {
            return false;
        }

        long start = time.GetTimestamp();
        (t_job, t_turnEnd) = (job, start + _turn);
        step();
        t_job = null;
        long beyondAdvance = time.GetTimestamp() - start - _turn;
        lock (_gate)
        {
            job.Used += beyondAdvance;
            job.Siblings.Used += beyondAdvance;
        }

        return true;
    }

    /// <summary>
    /// Returns the rank of a job within its account; lower ranks run first. Jobs are ordered by the binary logarithm of the turns
    /// that they have had, and then by age. The coarse first criterion lets jobs of equal size finish one after the other,
    /// instead of alternating and all finishing at the end.
    /// </summary>
    private long RankOf(Job job)
    {
        const int NumberBits = 56;
        long turns = job.Used / _turn;
        return ((long)BitOperations.Log2((ulong)((2 * turns) + 1)) << NumberBits) | job.Number;
    }

    /// <summary>
    /// Takes the next step to run, and charges a whole turn for it in advance. Other threads choose their steps before this turn
    /// ends, and would otherwise see the account as having used too little. <c>RunTurn</c> corrects the charge afterwards.
    /// </summary>
    private (Job Job, Action Step)? TakeNext()
    {
        lock (_gate)
        {
            if (!_accounts.TryDequeue(out AccountJobQueue? account, out long used))
            {
                return null;
            }

            _virtualTime = Math.Max(_virtualTime, used);
            _waiting--;
            (Job job, Action step) = account.Take();
            job.Used += _turn;
            account.Used += _turn;
            if (account.Count > 0)
            {
                _accounts.Enqueue(account, account.Used);
            }

            return (job, step);
        }
    }
}
