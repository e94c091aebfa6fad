namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Keeps .NET's thread pool from asking for a thread that the system would refuse, as at a container's pids limit. The pool would
/// abort the process, or count on a worker that does not exist. So it is limited to the workers that it has, and gets more only
/// after trial threads have started. The executables set ThreadsToKeepAlive, so workers never end.
/// </summary>
internal sealed class PoolLimit
{
    private const int MostAtStart = 4;

    /// <summary>The workers beyond the processors, for calls that wait for a file. The pool also grows by this many.</summary>
    private const int Spare = 2;

    private volatile int _limit;

    /// <summary>Starts the first workers, without waiting for them.</summary>
    public void StartWorkers()
    {
        int count = Math.Min(Environment.ProcessorCount, MostAtStart) + Spare;
        if (!OperatingSystem.IsLinux() || !SetLimits(count, count))
        {
            return;
        }

        // Each item holds its worker until all have one.
        var all = new Barrier(count, _ => _limit = count);
        for (int worker = 0; worker < count; worker++)
        {
            ThreadPool.UnsafeQueueUserWorkItem(static all => all.SignalAndWait(), all, preferLocal: false);
        }
    }

    /// <summary>Allows more workers while all are busy and work is waiting. One thread calls it at intervals.</summary>
    public void Adjust()
    {
        if (_limit == 0)
        {
            return;
        }

        ThreadPool.GetAvailableThreads(out int available, out _);
        int workers = ThreadPool.ThreadCount;
        bool isShort = _limit - available >= workers && ThreadPool.PendingWorkItemCount > 0;
        _limit = isShort && CanStart(Spare) ? workers + Spare : workers;
        SetLimits(Math.Min(Environment.ProcessorCount, _limit), _limit);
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
