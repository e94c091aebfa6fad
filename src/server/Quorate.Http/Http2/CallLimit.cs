namespace Quorate.Http.Http2;

/// <summary>
/// Limits how many calls the server processes for one connection. A call counts until its work has ended, even if the client has
/// cancelled it, so a client cannot overload the server with cancelled calls. It does not count while the client reads the
/// response. The caller of a method must hold the connection's lock, except for <see cref="Begin"/>. The properties need no lock.
/// </summary>
internal sealed class CallLimit
{
    /// <summary>The number of calls in progress at which no more requests are read.</summary>
    public const int MaxCalls = 500;

    private TaskCompletionSource? _resumed;

    // The reading thread counts new calls without the lock, so this field is changed atomically.
    private int _count;

    /// <summary>The number of calls in progress.</summary>
    public int Count => Volatile.Read(ref _count);

    public bool IsReached => Count >= MaxCalls;

    /// <summary>Whether the reading thread waits for calls to end.</summary>
    public bool IsPaused => Volatile.Read(ref _resumed) is not null;

    /// <summary>Marks a call as in progress. Called on the reading thread, before another thread can see the call.</summary>
    public void Begin(Http2Stream stream)
    {
        stream.IsRunning = true;
        if (stream.Head.Direct is not { IsEndless: true })
        {
            stream.IsCounted = true;
            Interlocked.Increment(ref _count);
        }
    }

    /// <summary>Records that the method of a call is no longer running.</summary>
    public void End(Http2Stream stream)
    {
        stream.IsRunning = false;
        Update(stream);
    }

    /// <summary>Adds the call to the number of calls in progress or removes it, according to its present state.</summary>
    public void Update(Http2Stream stream)
    {
        bool counts = stream.IsRunning && (stream.IsClosed || (stream.Pending is null && !IsEndless(stream)));
        if (counts == stream.IsCounted)
        {
            return;
        }

        stream.IsCounted = counts;
        if (counts)
        {
            Interlocked.Increment(ref _count);
        }
        else if (Interlocked.Decrement(ref _count) <= MaxCalls / 2 && _resumed is not null)
        {
            _resumed.TrySetResult();
            _resumed = null;
        }
    }

    /// <summary>Returns a task that completes when the calls in progress have dropped to half of the limit.</summary>
    public Task PauseAsync()
    {
        _resumed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return _resumed.Task;
    }

    /// <summary>
    /// Whether a call may last for any time, so that it does not count. This includes streams and plain HTTP requests whose
    /// response has begun.
    /// </summary>
    private static bool IsEndless(Http2Stream stream) =>
        stream.Head.Direct is { } method ? method.IsEndless || (method.IsStream && stream.IsBegun) : stream.IsBegun;
}
