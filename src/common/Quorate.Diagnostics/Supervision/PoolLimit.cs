namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Keeps .NET's thread pool from asking for a thread that the system would refuse, as at a container's pids limit. The pool would
/// abort the process, or count on a worker that does not exist. So it is limited to the workers that it has, and gets more only
/// after trial threads have started. The executables set ThreadsToKeepAlive, so workers never end.
/// </summary>
internal static class PoolLimit
{
    private const int MostAtStart = 4;

    /// <summary>The workers beyond the processors, for calls that wait for a file. The pool also grows by this many.</summary>
    private const int Spare = 2;

    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(500);

    /// <summary>Starts the first workers, without waiting for them.</summary>
    public static void Start()
    {
        int count = Math.Min(Environment.ProcessorCount, MostAtStart) + Spare;
        if (!OperatingSystem.IsLinux() || !SetLimits(count, count))
        {
            return;
        }

        // Each item holds its worker until all have one.
        var all = new Barrier(count + 1);
        new Thread(() => Run(all, count)) { Name = "pool-limit", IsBackground = true }.UnsafeStart();
        for (int worker = 0; worker < count; worker++)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static all => all.SignalAndWait(), all, preferLocal: false);
        }
    }

    /// <summary>Allows more workers while all are busy and work is waiting.</summary>
    private static void Run(Barrier started, int limit)
    {
        started.SignalAndWait();
        while (true)
        {
            Thread.Sleep(s_interval);
            ThreadPool.GetAvailableThreads(out int available, out _);
            int workers = ThreadPool.ThreadCount;
            bool isShort = limit - available >= workers && ThreadPool.PendingWorkItemCount > 0;
            limit = isShort && CanStart(Spare) ? workers + Spare : workers;
            SetLimits(Math.Min(Environment.ProcessorCount, limit), limit);
        }
    }

    /// <summary>The minimum must never exceed the maximum, whichever way they move.</summary>
    private static bool SetLimits(int least, int most)
    {
        ThreadPool.SetMinThreads(least, 1);
        return ThreadPool.SetMaxThreads(most, most) && ThreadPool.SetMinThreads(least, 1);
    }

    /// <summary>Whether this many more threads can run at the same time. Each trial thread starts the next.</summary>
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
