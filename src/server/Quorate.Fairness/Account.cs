using Quorate.Diagnostics.Supervision;

namespace Quorate.Fairness;

/// <summary>
/// What one caller uses of the server: processor time and memory. A caller is a user, else a certificate, else a connection. All
/// its calls share one account, so more calls do not get it a larger share.
/// </summary>
internal sealed class Account(FairScheduler scheduler, MemoryBudget budget)
{
    private readonly Holdings _calls = new(budget, budget.Calls);
    private readonly Holdings _queues = new(budget, budget.Queues);

    /// <summary>The account's part of the scheduler's state. The scheduler's lock guards it.</summary>
    public WaitingJobs Jobs { get; } = new();

    /// <summary>Whether less than half of the budget is used. Only then should work that is optional take memory.</summary>
    public bool HasSpareMemory => budget.Used < budget.Limit / 2;

    public MemoryBudget Budget => budget;

    /// <summary>Observes the tasks that run for a caller.</summary>
    public Supervisor Supervisor { get; init; } = Supervisor.Default;

    /// <summary>Begins work that may take long.</summary>
    public Job StartJob() => new(scheduler, Jobs);

    /// <summary>Begins to count the memory of this caller's calls on one connection.</summary>
    /// <param name="countWaiting">Called with 1 when a call begins to wait for admission, and with -1 afterwards.</param>
    public Charges StartCharges(Action<int>? countWaiting = null, Caller? caller = null) =>
        new(this, countWaiting) { Caller = caller ?? Caller.None };

    /// <summary>Begins to count calls or watchers, which cannot be evicted. The first 64 KiB always fit.</summary>
    public Tally CountCalls() => new(Reserve(evict: null), step: 32 * 1024);

    /// <summary>Begins to count a queue. The first 4 KiB always fit.</summary>
    /// <param name="evict">Must empty the queue and call <see cref="Tally.Clear"/>. Null if it cannot be taken away.</param>
    public Tally CountQueue(Action? evict) => new(ReserveQueued(evict), step: 2 * 1024);

    /// <summary>Begins to count some memory of this caller. The reservation is empty at first.</summary>
    /// <param name="evict">
    /// Frees the memory, usually by ending its call with <see cref="MemoryBudget.ShortageText"/>. It runs on the thread pool, at
    /// most once, and possibly after the reservation was disposed. Null if the memory cannot be taken away.
    /// </param>
    public Reservation Reserve(Action? evict) => new(_calls, evict);

    /// <summary>
    /// Like <see cref="Reserve"/>, for memory that can wait. It never takes the room that calls need. To be sure to fit one day,
    /// ask for at most <see cref="MemoryBudget.LargestQueue"/>.
    /// </summary>
    public Reservation ReserveQueued(Action? evict) => new(_queues, evict);
}
