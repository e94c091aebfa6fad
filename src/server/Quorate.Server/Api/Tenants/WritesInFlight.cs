namespace Quorate.Server.Api.Tenants;

/// <summary>Counts the unanswered writes of a limit, so that others can wait for them. It is not thread-safe.</summary>
internal sealed class WritesInFlight
{
    private int _count;
    private int _awaited;
    private TaskCompletionSource? _answered;

    public void Add() => _count++;

    /// <summary>Returns what the caller must complete outside of its lock, if anything.</summary>
    public TaskCompletionSource? Remove()
    {
        _count--;
        return _awaited > 0 && --_awaited == 0 ? _answered : null;
    }

    /// <summary>Completes after as many responses as there were writes when the first caller came; null without writes.</summary>
    public Task? WhenAnswered(TaskCreationOptions options)
    {
        if (_awaited == 0)
        {
            (_awaited, _answered) = (_count, _count > 0 ? new TaskCompletionSource(options) : null);
        }

        return _answered?.Task;
    }
}
