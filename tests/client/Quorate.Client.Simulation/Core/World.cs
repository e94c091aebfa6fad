using Quorate.Simulation.Reporting;
using Quorate.Simulation.Time;

namespace Quorate.Client.Simulation.Core;

/// <summary>
/// Runs the events of a simulation in virtual time, on a thread pool with one thread. All work caused by an event finishes before
/// the next event, so virtual time does not depend on the speed of the machine.
/// </summary>
internal sealed class World
{
    private readonly Random _seeds;
    private Finding? _finding;

    public World(int seed, TextWriter? lines)
    {
        (_seeds, Lines) = (new Random(seed), lines);
        Clock = new VirtualClock(Scheduler, 1, TimeSpan.Zero);
        Trace = new Trace(Scheduler, lines, null);
    }

    public Scheduler Scheduler { get; } = new();

    /// <summary>The clock of all clients.</summary>
    public VirtualClock Clock { get; }

    public Trace Trace { get; }

    /// <summary>The writer for the trace of the simulation; null if tracing is off.</summary>
    public TextWriter? Lines { get; }

    public TimeSpan Now => Scheduler.Now;

    /// <summary>Whether faults are being injected.</summary>
    public bool HasFaults { get; set; }

    /// <summary>Lets the thread pool run until it has no more work.</summary>
    public static async ValueTask SettleAsync()
    {
        while (ThreadPool.PendingWorkItemCount > 0)
        {
            await Task.Yield();
        }
    }

    public Random NewRandom() => new(_seeds.Next());

    public void Write(string who, string line) => Trace.Write(-1, $"{who}: {line}");

    public Task SleepAsync(TimeSpan time, CancellationToken cancellation = default) => Task.Delay(time, Clock, cancellation);

    /// <summary>Records a failed correctness check, which ends the simulation after the current event. Null is ignored.</summary>
    public void Report(Finding? finding) => _finding ??= finding;

    public void Expect(bool condition, string rule, string details) => Report(condition ? null : new Finding(rule, details));

    /// <summary>Starts a background task. If it throws, the run fails.</summary>
    public async void Begin(string who, Func<Task> activity)
    {
        try
        {
            await activity();
        }
        catch (Exception error)
        {
            Expect(false, "an unexpected exception", $"{who}: {error}");
        }
    }

    /// <exception cref="Finding">A correctness check failed.</exception>
    public async Task RunAsync(TimeSpan time)
    {
        TimeSpan end = Now + time;
        do
        {
            await SettleAsync();
            if (_finding is not null)
            {
                throw _finding;
            }
        }
        while (Scheduler.RunNext(end));

        if (Timer.ActiveCount > 0)
        {
            throw new Finding("a timer does not use the client's TimeProvider", "the run would depend on real time");
        }
    }

    /// <summary>
    /// Runs a blocking function on a dedicated thread while the simulation continues. The simulation's thread pool has only one
    /// thread, so the function would deadlock there if it waited for a task.
    /// </summary>
    /// <param name="time">The virtual time within which the function must return.</param>
    public async Task<T> RunBlockingAsync<T>(Func<T> function, TimeSpan time)
    {
        await RunAsync(TimeSpan.Zero);
        Task<T> result = Task.Factory.StartNew(function, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        SpinWait.SpinUntil(() => ThreadPool.PendingWorkItemCount > 0 || result.IsCompleted);
        await RunAsync(time);
        return SpinWait.SpinUntil(() => result.IsCompleted, TimeSpan.FromMinutes(5)) ? await result
            : throw new Finding("a call blocks", $"it has not returned after {time}");
    }
}
