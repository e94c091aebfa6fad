using System.Collections.Concurrent;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Metrics;

namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Observes background tasks that nobody awaits, so that none dies unnoticed. The failure of an essential task ends the member,
/// the proxy or the backup that owns the supervisor. Any other failure is logged and counted, and a loop that was started with
/// <c>Run</c> is restarted. Thread-safe.
/// </summary>
internal sealed class Supervisor
{
    /// <summary>The pause before a failed loop starts again.</summary>
    public static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(1);

    /// <summary>A task that keeps failing is logged once per interval.</summary>
    public static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(10);

    private const int RetryMilliseconds = 100;

    private readonly ConcurrentDictionary<string, Failures> _failures = new();
    private readonly Action<LogLevel, string, IReadOnlyList<(string Key, object? Value)>>? _log;
    private readonly TimeProvider _time;

    /// <summary>
    /// A timer that calls the action of <c>EndWith</c> again if that has thrown, as it may for lack of memory. The timer is
    /// created in advance, because there might be no memory for it then.
    /// </summary>
    private readonly Timer _retry;

    private volatile Action<string, Exception>? _end;
    private volatile Exception? _error;
    private string? _failedTask;

    public Supervisor(Action<LogLevel, string, IReadOnlyList<(string Key, object? Value)>>? log, TimeProvider time)
    {
        (_log, _time) = (log, time);
        _retry = new Timer(_ => Notify());
    }

    /// <summary>The supervisor for code that runs outside a member. It logs to standard error.</summary>
    public static Supervisor Default => field ??= ForProcess(EtcdLog.Default);

    /// <summary>
    /// Creates the supervisor of a program that has no files to close before it exits. If an essential task fails, the process
    /// ends at once; without a <c>ProcessWatchdog</c>, the failure is only logged.
    /// </summary>
    public static Supervisor ForProcess(EtcdLog log)
    {
        var supervisor = new Supervisor(log.Write, TimeProvider.System);
        supervisor.EndWith((task, error) =>
        {
            ProcessWatchdog.Current?.Exit(task, error);
            supervisor.Report(task, error);
        });
        return supervisor;
    }

    /// <summary>
    /// Sets the action that ends the owner after an essential task has failed. If one has failed already, the action is called at
    /// once. The action gets the task's name and its error, and may be called more than once.
    /// </summary>
    public void EndWith(Action<string, Exception> end)
    {
        _end = end;
        Interlocked.MemoryBarrier();
        Notify();
    }

    public void RegisterMetrics(MetricRegistry registry) =>
        registry.Counters("quorate_task_failures_total", "Unexpected errors of background tasks.", ["task"],
            () => _failures.Select(each => ((string[])[each.Key], (double)each.Value.Count)));

    /// <summary>
    /// Observes an essential task, one whose state cannot be trusted after a failure. If it fails, the owner ends.
    /// </summary>
    public void Require(string name, Task task) => _ = ObserveAsync(name, task, isEssential: true);

    /// <summary>
    /// Observes a task that runs once, or that its owner repeats. A failure is logged and counted; a cancellation is ignored.
    /// </summary>
    public void Observe(string name, Task task) => _ = ObserveAsync(name, task, isEssential: false);

    /// <summary>Starts a loop, and starts it again after each failure, until it returns or is stopped.</summary>
    public void Run(string name, Func<Task> loop, CancellationToken stop) => _ = RunAsync(name, loop, stop);

    /// <summary>
    /// Runs a loop, and starts it again after each failure. The task completes when the loop returns or is stopped, and never
    /// fails: if even the delay before a restart fails, the owner ends.
    /// </summary>
    public async Task RunAsync(string name, Func<Task> loop, CancellationToken stop)
    {
        for (bool isFirst = true; isFirst || !stop.IsCancellationRequested; isFirst = false)
        {
            bool hasStarted = false;
            try
            {
                await (isFirst ? Task.CompletedTask : Task.Delay(RestartDelay, _time, stop)).ConfigureAwait(false);
                hasStarted = true;
                await loop().ConfigureAwait(false);
                return;
            }
            catch (Exception) when (stop.IsCancellationRequested)
            {
                // Errors during a stop are expected, because the owner is closing the resources that the loop uses.
            }
            catch (Exception error) when (hasStarted)
            {
                Report(name, error);
            }
            catch (Exception error)
            {
                Fail(name, error);
                return;
            }
        }
    }

    /// <summary>Logs and counts an unexpected error. If that fails too, as it may for lack of memory, the owner ends.</summary>
    public void Report(string name, Exception error)
    {
        try
        {
            if (_failures.GetOrAdd(name, static _ => new Failures()).Add(_time))
            {
                _log?.Invoke(LogLevel.Error, "background task failed",
                    [("task", name), ("error", error.Message), ("stacktrace", error.ToString())]);
            }
        }
        catch (Exception second)
        {
            Fail(name, second);
        }
    }

    /// <summary>Ends the owner because essential work has failed. This works without memory, and never throws.</summary>
    public void Fail(string name, Exception error)
    {
        if (error is OutOfMemoryException)
        {
            // Exit at once, unless the process belongs to a host and so has no guard. An orderly stop would need memory, and a
            // crash loses no acknowledged write.
            ProcessWatchdog.Current?.Exit(name, error);
        }

        if (Interlocked.CompareExchange(ref _failedTask, name, null) is null)
        {
            ProcessWatchdog.Current?.ExpectExit(name);
            _error = error;
            Interlocked.MemoryBarrier();
            Notify();
        }
    }

    private async Task ObserveAsync(string name, Task task, bool isEssential)
    {
        try
        {
            await task.ConfigureAwait(false);
        }
        catch (Exception error) when (isEssential)
        {
            Fail(name, error);
        }
        catch (OperationCanceledException)
        {
            // A cancellation is no failure: usually the owner has stopped, or the client of a call has gone.
        }
        catch (Exception error)
        {
            Report(name, error);
        }
    }

    private void Notify()
    {
        try
        {
            if (_error is { } error)
            {
                _end?.Invoke(_failedTask!, error);
            }
        }
        catch (Exception)
        {
            _retry.Change(RetryMilliseconds, Timeout.Infinite);
        }
    }

    private sealed class Failures
    {
        private readonly Lock _lock = new();
        private long _logged;

        public long Count { get; private set; }

        /// <summary>Counts a failure, and returns whether it should be logged.</summary>
        public bool Add(TimeProvider time)
        {
            lock (_lock)
            {
                bool isDue = ++Count == 1 || time.GetElapsedTime(_logged) >= LogInterval;
                _logged = isDue ? time.GetTimestamp() : _logged;
                return isDue;
            }
        }
    }
}
