namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Keeps .NET's thread pool from requesting a thread that the system would refuse, as it does at a container's pids limit. The
/// pool would then abort the process, or count on a worker that does not exist. So its maximum is set to the workers that it
/// already has, and is raised only after a trial thread has shown that another can start. The executables set ThreadsToKeepAlive,
/// so workers never end.
/// </summary>
internal static class ThreadPoolLimit
{
    private const int MostAtStart = 4;

    /// <summary>The number of workers beyond one for each processor, for calls that block on a file.</summary>
    private const int Spare = 2;

    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_moment = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The number of workers that the system has refused. The pool counts each of them as busy forever, so its minimum must
    /// include them, or it would let too few real workers run. Only the thread of <see cref="Run"/> uses this field.
    /// </summary>
    private static int s_refused;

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
        new Thread(() => Run(all)) { Name = "pool-limit", IsBackground = true }.UnsafeStart();
        for (int worker = 0; worker < count; worker++)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static all => all.SignalAndWait(), all, preferLocal: false);
        }
    }

    /// <summary>
    /// Checks the pool at intervals, for the life of the process. It adds a worker if all are busy, work is waiting and a trial
    /// thread can start. Then it sets the pool's maximum to the workers that exist.
    /// </summary>
    private static void Run(Barrier started)
    {
        started.SignalAndWait();
        while (true)
        {
            Thread.Sleep(s_interval);
            if (IsShort() && CanStartThread())
            {
                // The system still counts a trial thread against its limit just after the thread was joined.
                Thread.Sleep(s_moment);
                Grow();
            }

            LimitTo(ThreadPool.ThreadCount);
        }
    }

    private static bool IsShort()
    {
        ThreadPool.GetMaxThreads(out int limit, out _);
        ThreadPool.GetAvailableThreads(out int available, out _);
        return limit - available >= ThreadPool.ThreadCount && ThreadPool.PendingWorkItemCount > 0;
    }

    /// <summary>
    /// Makes the pool start a worker now, by raising its minimum. While work is waiting, the pool does that on the calling
    /// thread, so a refusal despite the trial can be caught. If only the maximum were raised, any thread that queues work could
    /// start the worker, and at any later time.
    /// </summary>
    private static void Grow()
    {
        if (!IsShort())
        {
            return;
        }

        int workers = ThreadPool.ThreadCount;
        try
        {
            SetLimits(workers + 1, workers + 1);

            // If a worker is blocked on a task, the pool leaves the start to a thread of its own.
            SpinWait.SpinUntil(() => ThreadPool.ThreadCount > workers, s_moment);
        }
        catch (Exception error) when (IsRefusal(error))
        {
            s_refused++;
        }

        // Lower the limits again. Run then raises only the maximum, so the new worker stays idle until the pool itself decides to
        // use it. With a high minimum, any busy process would occupy it at once, and each check in Run would add another.
        LimitTo(workers);
    }

    private static void LimitTo(int workers) => SetLimits(Math.Min(Environment.ProcessorCount + s_refused, workers), workers);

    /// <summary>
    /// Sets both limits of the pool. .NET refuses a minimum above the maximum, so the minimum is set before and after the
    /// maximum, which works whether the limits rise or fall.
    /// </summary>
    private static bool SetLimits(int least, int most)
    {
        ThreadPool.SetMinThreads(least, 1);
        return ThreadPool.SetMaxThreads(most, most) && ThreadPool.SetMinThreads(least, 1);
    }

    /// <summary>Whether the system allows one more thread. It finds out by starting a trial thread.</summary>
    public static bool CanStartThread()
    {
        try
        {
            var trial = new Thread(static () => { }) { IsBackground = true };
            trial.UnsafeStart();
            trial.Join();
            return true;
        }
        catch (Exception error) when (IsRefusal(error))
        {
            return false;
        }
    }

    private static bool IsRefusal(Exception error) => error is OutOfMemoryException or ThreadStartException;
}
