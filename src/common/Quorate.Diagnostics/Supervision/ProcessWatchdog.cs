using System.Runtime.ExceptionServices;
using Quorate.Diagnostics.Logging;

namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Ends a process that cannot continue, with a log line and exit code 1, even if it has no memory or a thread hangs. Only our own
/// executables have a guard: an embedded member leaves its process to the host.
/// </summary>
internal sealed class ProcessWatchdog
{
    private const string MemoryRemedy = "raise the memory limit; see docs/operations/runbooks/full-memory.md";
    private const string ThreadRemedy = "raise the limit of threads (pids limit, TasksMax, ulimit -u), or that of memory";

    /// <summary>
    /// The interval of the watchdog's thread. Deadlines are counted in these ticks and not by a clock, so that time in which the
    /// process was suspended does not count against them.
    /// </summary>
    private const int TickMilliseconds = 500;

    /// <summary>
    /// How many ticks the log gets to write the fatal error. After that, the watchdog ends the process without it.
    /// </summary>
    private const int LogTicks = 5;

    /// <summary>
    /// How many ticks an orderly stop after a failure may take before the watchdog ends the process. Such a stop may have to ask
    /// peers and wait for clients.
    /// </summary>
    private const int StopTicks = 60;

    private readonly EtcdLog _log;
    private readonly FullHeapDetector _heap = new();
    private volatile string? _task;
    private volatile bool _isOutOfMemory;
    private int _ticks;
    private int _stopDeadline = int.MaxValue;
    private int _exitDeadline = int.MaxValue;

    private ProcessWatchdog(EtcdLog log) => _log = log;

    /// <summary>Whether the process is one of Quorate's own executables, and not an application that embeds a member.</summary>
    public static bool OwnsProcess { get; set; }

    /// <summary>The watchdog of this process; null unless a long-running command of our executables has started one.</summary>
    public static ProcessWatchdog? Current { get; private set; }

    public static void Start(EtcdLog log)
    {
        if (!OwnsProcess || Current is not null)
        {
            return;
        }

        FatalExit.Prepare();
        ProcessWatchdog guard = Current = new ProcessWatchdog(log);
        ExceptionHandling.SetUnhandledExceptionHandler(error =>
        {
            guard.Exit(Thread.CurrentThread.Name ?? "thread", error);
            return true;
        });
        new Thread(guard.Watch) { Name = "guard", IsBackground = true }.UnsafeStart();
        ThreadPoolLimit.Start();
    }

    /// <summary>
    /// Starts the deadline for the orderly stop after a task has failed. If the process is still running after <c>StopTicks</c>
    /// and <c>Resume</c> was not called, the watchdog ends it with a line that names the task.
    /// </summary>
    public void ExpectExit(string task)
    {
        _task = task;
        Volatile.Write(ref _stopDeadline, Volatile.Read(ref _ticks) + StopTicks);
    }

    /// <summary>
    /// Cancels any deadline of <c>ExpectExit</c>. It is called when a member starts, because a process may go on with a new
    /// member after a failed one has stopped.
    /// </summary>
    public void Resume() => Volatile.Write(ref _stopDeadline, int.MaxValue);

    /// <summary>Logs the error and ends the process. It never returns: if another thread is already exiting, it blocks.</summary>
    public void Exit(string task, Exception error)
    {
        if (Interlocked.CompareExchange(ref _exitDeadline, Volatile.Read(ref _ticks) + LogTicks, int.MaxValue) != int.MaxValue)
        {
            Thread.Sleep(Timeout.Infinite);
        }

        (_task, _isOutOfMemory) = (task, error is OutOfMemoryException);
        try
        {
            // .NET also throws OutOfMemoryException if the system refuses a thread. So try to start one, to find out which remedy
            // to advise.
            (string, object?)[] cause = error switch
            {
                OutOfMemoryException or ThreadStartException when !ThreadPoolLimit.CanStartThread() =>
                    [("error", "out of threads or memory"), ("remedy", ThreadRemedy)],
                OutOfMemoryException => [("error", FatalExit.OutOfMemory), ("remedy", MemoryRemedy), .. DescribeHeap()],
                _ => [("error", error.Message)],
            };
            _log.Fatal(FatalExit.Message, [("task", task), .. cause, ("stacktrace", error.ToString())]);
            if (_log.TryDrain())
            {
                FatalExit.Exit();
            }
        }
        catch (Exception)
        {
            // Logging has failed. The fallback below needs neither memory nor the log.
        }

        FatalExit.WriteAndExit(task, _isOutOfMemory);
    }

    /// <summary>Tells a heap that was full of live objects from one that the collector could not use.</summary>
    private static (string, object?)[] DescribeHeap()
    {
        GCMemoryInfo last = GC.GetGCMemoryInfo(GCKind.FullBlocking);
        return [("live-heap-bytes", last.PromotedBytes), ("heap-limit-bytes", last.TotalAvailableMemoryBytes)];
    }

    /// <summary>
    /// The watchdog's thread, which ends the process when a deadline has passed or the heap stays full. It must neither allocate
    /// nor wait for another thread, because it has to work when memory has run out or other threads are stuck.
    /// </summary>
    private void Watch()
    {
        while (Interlocked.Increment(ref _ticks) <= Math.Min(Volatile.Read(ref _stopDeadline), Volatile.Read(ref _exitDeadline)))
        {
            if (_heap.StaysFull())
            {
                FatalExit.WriteAndExit("heap", isOutOfMemory: true);
            }

            Thread.Sleep(TickMilliseconds);
        }

        FatalExit.WriteAndExit(_task ?? "", _isOutOfMemory);
    }
}
