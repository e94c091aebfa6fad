namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Counts the unanswered writes that have reserved a part of one limit, so that a request without room can wait for them instead
/// of being refused. It is not thread-safe.
/// </summary>
internal sealed class InFlightWriteWaiter
{
    private int _count;
    private int _awaited;
    private TaskCompletionSource? _answered;

    public void Add() => _count++;

    /// <summary>
    /// Counts a write as answered. If that ends the wait that <c>WhenAnswered</c> has begun, returns the wait's completion
    /// source, which the caller must complete outside its lock; otherwise null.
    /// </summary>
    public TaskCompletionSource? Remove()
    {
        _count--;
        return _awaited > 0 && --_awaited == 0 ? _answered : null;
    }

    /// <summary>
    /// Returns a task that completes once as many writes have been answered as were pending when the wait began; null if no write
    /// is pending. A caller that arrives during a wait shares it.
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
