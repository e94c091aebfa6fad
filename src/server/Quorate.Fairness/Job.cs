using System.Runtime.CompilerServices;

namespace Quorate.Fairness;

/// <summary>
/// Work of one call that runs in turns. The work awaits <see cref="TurnAsync"/> before each step, and a step should take less
/// than 100 µs. Only one flow of control may use a job.
/// </summary>
internal sealed class Job(FairScheduler scheduler, AccountJobQueue siblings) : INotifyCompletion
{
    /// <summary>The waiting jobs of the same account.</summary>
    public AccountJobQueue Siblings => siblings;

    /// <summary>The time that the job has had, in the units of the scheduler's clock. The scheduler's lock guards it.</summary>
    public long Used { get; set; }

    /// <summary>
    /// The job's sequence number, assigned when it first waits; 0 before that. Of an account's jobs that have had about the same
    /// time, the one with the lower number runs first.
    /// </summary>
    public long Number { get; set; }

    public bool IsCompleted => scheduler.MayContinue(this);

    /// <summary>
    /// The code after an await of the result runs on a thread of the scheduler. The await costs next to nothing while the job's
    /// turn lasts.
    /// </summary>
    public Job TurnAsync() => this;

    public Job GetAwaiter() => this;

    public void OnCompleted(Action continuation) => scheduler.Enqueue(this, continuation);

    public void GetResult()
    {
    }
}
