using Quorate.Diagnostics.Supervision;

namespace Quorate.Fairness;

/// <summary>
/// The share of one caller in the server's processor time and memory. A caller is identified by its user name, or failing that by
/// its certificate, or failing that by its connection; while authentication is on, all callers with neither a name nor a
/// certificate count as one. All of a caller's calls share one account, so making more calls does not get it a larger share.
/// </summary>
internal sealed class Account(FairScheduler scheduler, MemoryBudget budget)
{
    /// <summary>The step in bytes of <see cref="CountCalls"/>. Its counters reserve only what they hold beyond this.</summary>
    public const int CallStep = 32 << 10;

    private readonly PoolUsage _calls = new(budget, budget.Calls);
    private readonly PoolUsage _queues = new(budget, budget.Queues);
    private AccountJobQueue? _diskJobs;

    /// <summary>The account's part of the scheduler's state. The scheduler's lock guards it.</summary>
    public AccountJobQueue Jobs { get; } = new();

    /// <summary>Whether less than half of the budget is used. Only then should work that is optional take memory.</summary>
    public bool HasSpareMemory => budget.Used < budget.Limit / 2;

    public MemoryBudget Budget => budget;

    /// <summary>
    /// The supervisor to which the background tasks of this caller's calls are given, so that their failures are reported.
    /// </summary>
    public Supervisor Supervisor { get; init; } = Supervisor.Default;

    /// <summary>Creates a job for work that may take long. The job runs in this account's turns of the scheduler.</summary>
    public Job StartJob() => new(scheduler, Jobs);

    /// <summary>The code after an await of the result runs in this account's turn, and may wait for the disk.</summary>
    public Job DiskTurnAsync() => new(FairScheduler.Disk, LazyInitializer.EnsureInitialized(ref _diskJobs, static () => new()));

    /// <summary>Begins to count the memory of this caller's calls on one connection.</summary>
    /// <param name="countWaiting">Called with 1 when a call begins to wait for admission, and with -1 afterwards.</param>
    public ConnectionCallMemory StartCharges(Action<int>? countWaiting = null, Caller? caller = null) =>
        new(this, countWaiting) { Caller = caller ?? Caller.None };

    /// <summary>
    /// Returns a new counter for the memory of calls or watchers, which cannot be evicted. Its first 64 KiB are granted even if
    /// the budget is used up.
    /// </summary>
    public BudgetedByteCounter CountCalls() => new(Reserve(evict: null), step: CallStep);

    /// <summary>
    /// Returns a new counter for the memory of a queue. Its first 4 KiB are granted even if the budget is used up.
    /// </summary>
    /// <param name="evict">
    /// Called when the budget takes the memory back. It must empty the queue and call <see cref="BudgetedByteCounter.Clear"/>.
    /// Null if the queue cannot be evicted.
    /// </param>
    public BudgetedByteCounter CountQueue(Action? evict) => new(ReserveQueued(evict), step: 2 * 1024);

    /// <summary>Begins to count some memory of this caller. The reservation is empty at first.</summary>
    /// <param name="evict">
    /// Frees the memory, usually by ending its call with <see cref="MemoryBudget.ShortageText"/>. It runs on the thread pool, at
    /// most once, and possibly after the reservation was disposed. Null if the memory cannot be taken away.
    /// </param>
    public Reservation Reserve(Action? evict) => new(_calls, evict);

    /// <summary>
    /// Like <see cref="Reserve"/>, for memory whose user can wait and try again, such as queued events. It comes from a smaller
    /// pool, so it never takes the room that calls need. A request for more than <see cref="MemoryBudget.LargestQueue"/> may
    /// never succeed.
    /// </summary>
    public Reservation ReserveQueued(Action? evict) => new(_queues, evict);
}
