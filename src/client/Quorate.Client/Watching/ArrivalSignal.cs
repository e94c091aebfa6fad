using System.Threading.Tasks.Sources;

namespace Quorate.Client.Watching;

/// <summary>
/// Wakes the one reader of a watch, on the thread pool, without an allocation for each wait. Callers of <see cref="WaitAsync"/>
/// and <see cref="Wake"/> hold the lock of <see cref="WatchStreamPool"/>.
/// </summary>
internal sealed class ArrivalSignal : IValueTaskSource
{
    private ManualResetValueTaskSourceCore<bool> _source = new() { RunContinuationsAsynchronously = true };
    private bool _hasWaiter;

    /// <summary>Waits for the next call of <see cref="Wake"/>. The previous wait must have been awaited.</summary>
    /// <exception cref="InvalidOperationException">Another reader is waiting.</exception>
    public ValueTask WaitAsync()
    {
        if (_hasWaiter)
        {
            throw new InvalidOperationException("the previous read of the watch is still in progress");
        }

        _hasWaiter = true;
        _source.Reset();
        return new ValueTask(this, _source.Version);
    }

    public void Wake()
    {
        if (_hasWaiter)
        {
            _hasWaiter = false;
            _source.SetResult(true);
        }
    }

    void IValueTaskSource.GetResult(short token) => _source.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => _source.GetStatus(token);

    void IValueTaskSource.OnCompleted(Action<object?> continuation, object? state, short token,
        ValueTaskSourceOnCompletedFlags flags) => _source.OnCompleted(continuation, state, token, flags);
}
