using System.Runtime.CompilerServices;

namespace Quorate.Fairness;

/// <summary>
/// Moves a loop that usually has little to do, such as that of a stream, into fair turns when it has much to do. Cheap steps run
/// on the thread that they are on. Only one flow of control may use it.
/// </summary>
internal sealed class LoopPacer(Account account) : INotifyCompletion
{
    /// <summary>
    /// The cost of the work that may be done without waiting for a turn of the scheduler. One unit is about a microsecond.
    /// </summary>
    private const int FreeCost = 128;

    private Job? _job;
    private long _cost;

    public bool IsCompleted
    {
        get
        {
            if (_cost < FreeCost)
            {
                return true;
            }

            _cost = 0;
            return (_job ??= account.StartJob()).IsCompleted;
        }
    }

    /// <summary>
    /// Adds the cost of the next step. The loop must await the result, which waits for a turn if enough cost has accumulated.
    /// </summary>
    public LoopPacer StepAsync(long cost)
    {
        _cost += cost;
        return this;
    }

    /// <summary>
    /// Wraps the loop's wait for its next input, and returns the same task. If the input is not ready, later work starts a new
    /// job. The scheduler prefers jobs that have had little time, so a stream is not penalized for work that it did before a
    /// pause.
    /// </summary>
    public ValueTask<T> NextAsync<T>(ValueTask<T> input)
    {
        _job = input.IsCompleted ? _job : null;
        return input;
    }

    public LoopPacer GetAwaiter() => this;

    public void OnCompleted(Action continuation) => _job!.OnCompleted(continuation);

    public void GetResult()
    {
    }
}
