namespace Quorate.Http.Http2;

/// <summary>
/// Cancels the aborted calls of one connection, one after the other on the thread pool. A cancellation can take long: in the
/// proxy it ends another call. If thousands were queued at once, the calls of all other clients would wait behind them.
/// </summary>
internal sealed class CancellationQueue
{
    private readonly Lock _gate = new();
    private readonly Queue<CancellationTokenSource> _waiting = new();
    private bool _isRunning;

    /// <summary>Returns at once, and runs no callback on this thread.</summary>
    public void Add(CancellationTokenSource source)
    {
        lock (_gate)
        {
            _waiting.Enqueue(source);
            if (_isRunning)
            {
                return;
            }

            _isRunning = true;
        }

        _ = RunAsync();
    }

    private async Task RunAsync()
    {
        while (Take() is { } source)
        {
            // This goes to the end of the pool's common queue, not to the front of this thread's.
            await Task.Yield();
            try
            {
                source.Cancel();
            }
            catch (AggregateException)
            {
                // The failure of a callback concerns only its call, which has ended.
            }
        }
    }

    private CancellationTokenSource? Take()
    {
        lock (_gate)
        {
            _isRunning = _waiting.TryDequeue(out CancellationTokenSource? source);
            return source;
        }
    }
}
