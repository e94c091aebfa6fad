namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Keeps .NET's thread pool from requesting a thread that the system would refuse, as it does at a container's pids limit. The
/// pool would then abort the process, or count on a worker that does not exist. So its maximum is set to the workers that it
/// already has, and is raised only after trial threads have shown that more can start. The executables set ThreadsToKeepAlive, so
/// workers never end.
/// </summary>
internal static class ThreadPoolLimit
{
    private const int MostAtStart = 4;

    /// <summary>
    /// The number of workers beyond one for each processor, for calls that block on a file. The pool also grows in steps of this
    /// size.
    /// </summary>
    private const int Spare = 2;

    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_moment = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// On Linux, limits the pool, starts its first workers without waiting for them, and starts the thread that adds more later.
    /// On other systems, it does nothing.
    /// </summary>
    public static void Start()
    {
        int count = Math.Min(Environment.ProcessorCount, MostAtStart) + Spare;
        if (!OperatingSystem.IsLinux() || !SetLimits(count, count))
        {
            return;
        }

        // Queue one work item for each worker, and let each block until all are running. That forces the pool to start all
        // workers now.
        var all = new Barrier(count + 1);
        new Thread(() => Run(all, count)) { Name = "pool-limit", IsBackground = true }.UnsafeStart();
        for (int worker = 0; worker < count; worker++)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static all => all.SignalAndWait(), all, preferLocal: false);
        }
    }

    /// <summary>
    /// Checks the pool at intervals, for the life of the process. It adds workers if all are busy, work is waiting and trial
    /// threads can start. Then it sets the pool's maximum to the workers that exist.
    /// </summary>
    private static void Run(Barrier started, int limit)
    {
        started.SignalAndWait();
        while (true)
        {
            Thread.Sleep(s_interval);
            ThreadPool.GetAvailableThreads(out int available, out _);
            int workers = ThreadPool.ThreadCount;
            bool isShort = limit - available >= workers && ThreadPool.PendingWorkItemCount > 0;
            if (isShort && CanStart(Spare))
            {
                Grow(workers);
            }

            limit = ThreadPool.ThreadCount;
            LimitTo(limit);
        }
    }

    /// <summary>
    /// Makes the pool start its new workers now, by raising its minimum. If only its maximum were raised, it could start them
    /// much later, when the trial threads of <c>CanStart</c> no longer prove that the system has room for them.
    /// </summary>
    private static void Grow(int workers)
    {
        // Wait a moment, because the system still counts a trial thread against its limit just after the thread was joined.
        Thread.Sleep(s_moment);
        SetLimits(workers + Spare, workers + Spare);
        SpinWait.SpinUntil(() => ThreadPool.ThreadCount >= workers + Spare, s_moment);

        // Lower the limits again. Run then raises only the maximum, so the new workers stay idle until the pool itself decides to
        // use them. With a high minimum, any busy process would occupy them at once, and each check in Run would add more.
        LimitTo(workers);
    }

    private static void LimitTo(int workers) => SetLimits(Math.Min(Environment.ProcessorCount, workers), workers);

    /// <summary>
    /// Sets both limits of the pool. .NET refuses a minimum above the maximum, so the minimum is set before and after the
    /// maximum, which works whether the limits rise or fall.
    /// </summary>
    private static bool SetLimits(int least, int most)
    {
        ThreadPool.SetMinThreads(least, 1);
        return ThreadPool.SetMaxThreads(most, most) && ThreadPool.SetMinThreads(least, 1);
    }

    /// <summary>
    /// Whether this many more threads can run at the same time. It finds out with trial threads, each of which starts the next
    /// and waits for it, so that all exist at once.
    /// </summary>
    public static bool CanStart(int count)
    {
        try
        {
            return count == 0 || RunTrial(count);
        }
        catch (Exception error) when (error is OutOfMemoryException or ThreadStartException)
        {
            return false;
        }
    }

    private static bool RunTrial(int count)
    {
        bool hasRest = false;
        var trial = new Thread(() => hasRest = CanStart(count - 1)) { IsBackground = true };
        trial.UnsafeStart();
        trial.Join();
        return hasRest;
    }
}
