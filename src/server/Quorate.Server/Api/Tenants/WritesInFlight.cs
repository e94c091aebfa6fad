namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Counts the unanswered writes that have reserved a part of one limit, so that a request without room can wait for them instead
/// of being refused. It is not thread-safe.
/// </summary>
internal sealed class WritesInFlight
{
    private int _count;
    private int _awaited;
    private TaskCompletionSource? _answered;

    public void Add() => _count++;

    /// <summary>
    /// Counts a response. If it is the last one that callers wait for, returns their completion source, which the caller must
    /// complete outside its lock.
    /// </summary>
    public TaskCompletionSource? Remove()
    {
        _count--;
        return _awaited > 0 && --_awaited == 0 ? _answered : null;
    }

    /// <summary>
    /// Returns a task that completes after as many responses as there were pending writes when the wait began; null if there are
    /// none. Later callers share the same wait.
    /// </summary>
    public Task? WhenAnswered(TaskCreationOptions options)
    {
        if (_awaited == 0)
        {
            (_awaited, _answered) = (_count, _count > 0 ? new TaskCompletionSource(options) : null);
        }

        return _answered?.Task;
    }
}
