namespace Quorate.Http.Http2;

/// <summary>
/// Limits how many calls the server processes for one connection. A call counts until its work has ended, even if the client has
/// cancelled it, so a client cannot overload the server with cancelled calls. It does not count while the client reads the
/// response.
/// </summary>
internal sealed partial class Http2Connection
{
    /// <summary>The number of calls in progress at which no more requests are read.</summary>
    public const int MaxWork = 500;

    /// <summary>
    /// The number of calls that a client may always cancel before their response, within <see cref="s_cancelledPeriod"/>.
    /// </summary>
    private const int MaxCancelled = 2000;

    /// <summary>Above that number, the client may cancel at most this many calls for each one that it lets finish.</summary>
    private const int MaxCancelledPerFinished = 4;

    private static readonly TimeSpan s_cancelledPeriod = TimeSpan.FromSeconds(10);

    private TaskCompletionSource? _workEnded;
    private long _countedSince = Environment.TickCount64;

    // The reading thread counts new calls in _work without the lock. All other changes happen under _gate. So _work is changed
    // atomically, and the rest is guarded by _gate.
    private int _work;
    private int _cancelled;
    private int _finished;

    /// <summary>The number of calls in progress.</summary>
    public int Work => Volatile.Read(ref _work);

    private bool IsBusy => Volatile.Read(ref _work) >= MaxWork;

    /// <summary>Marks a call as in progress. Called on the reading thread, before another thread can see the call.</summary>
    public void BeginWork(Http2Stream stream)
    {
        stream.IsRunning = true;
        if (stream.Head.Direct is not { IsEndless: true })
        {
            stream.IsCounted = true;
            Interlocked.Increment(ref _work);
        }
    }

    /// <summary>Whether calls are in progress, or the client has read some of a waiting response recently.</summary>
    public bool HasWork(TimeSpan patience)
    {
        lock (_gate)
        {
            return _work > 0 || (_streams.Values.Any(stream => stream.Pending is not null)
                && Environment.TickCount64 - _sentAt < patience.TotalMilliseconds);
        }
    }

    private async ValueTask<bool> WaitForWorkAsync()
    {
        Task ended;
        lock (_gate)
        {
            if (!IsBusy)
            {
                return true;
            }

            _workEnded = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            ended = _workEnded.Task;
        }

        await ended.ConfigureAwait(false);
        _lastReceivedAt = Environment.TickCount64;
        return true;
    }

    private void EndWork(Http2Stream stream)
    {
        stream.IsRunning = false;
        UpdateWork(stream);
    }

    /// <summary>Adds the call to the number of calls in progress or removes it, according to its present state.</summary>
    private void UpdateWork(Http2Stream stream)
    {
        bool isWork = stream.IsRunning && (stream.IsClosed || (stream.Pending is null && !IsEndless(stream)));
        if (isWork == stream.IsCounted)
        {
            return;
        }

        stream.IsCounted = isWork;
        if (isWork)
        {
            Interlocked.Increment(ref _work);
        }
        else if (Interlocked.Decrement(ref _work) <= MaxWork / 2 && _workEnded is not null)
        {
            _workEnded.TrySetResult();
            _workEnded = null;
        }
    }

    /// <summary>
    /// Whether a call may last for any time, so that it does not count. This includes streams and plain HTTP requests whose
    /// response has begun.
    /// </summary>
    private static bool IsEndless(Http2Stream stream) =>
        stream.Head.Direct is { } method ? method.IsEndless || (method.IsStream && stream.IsBegun) : stream.IsBegun;

    /// <summary>Closes the connection if the client cancels far more calls than it lets finish.</summary>
    private void CountCancelled(Http2Stream stream)
    {
        if (!stream.IsRunning || stream.IsBegun)
        {
            return;
        }

        long now = Environment.TickCount64;
        if (now - _countedSince > s_cancelledPeriod.TotalMilliseconds)
        {
            (_countedSince, _cancelled, _finished) = (now, 0, 0);
        }

        if (++_cancelled > MaxCancelled && _cancelled > (long)_finished * MaxCancelledPerFinished)
        {
            throw new Http2Exception(Http2Error.EnhanceYourCalm, "too many calls are given up");
        }
    }
}
