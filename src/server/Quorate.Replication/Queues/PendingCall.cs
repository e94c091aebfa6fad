using System.Threading.Tasks.Sources;
using Quorate.Fairness;

namespace Quorate.Replication.Queues;

/// <summary>
/// A proposal or a read that waits for the member. Several threads may try to finish it (the applier, the member loop after a
/// timeout or a cancellation, the caller if the member has ended); the first call of <see cref="TryFinish"/> decides. The
/// caller's continuation runs on the thread that calls <see cref="Release"/>: see <see cref="CompletionRunner"/>.
/// </summary>
internal abstract class PendingCall : IValueTaskSource<object>, IValueTaskSource
{
    private ManualResetValueTaskSourceCore<object> _source;
    private object? _response;
    private Exception? _error;
    private int _isFinished;

    /// <summary>When the call was made, as a timestamp of the member's clock.</summary>
    public required long Started { get; init; }

    /// <summary>
    /// The caller's token. The member loop polls it, because registering a callback would cost more than the rest of the call.
    /// </summary>
    public required CancellationToken Cancellation { get; init; }

    /// <summary>The client's call for which this proposal or read was made; null if none was given.</summary>
    public IQueuedCall? Call { get; init; }

    /// <summary>Whether the caller has stopped waiting.</summary>
    public bool IsCancelled => Cancellation.IsCancellationRequested || Call is { IsCancelled: true };

    public bool IsFinished => Volatile.Read(ref _isFinished) != 0;

    public ValueTask<object> Result => new(this, _source.Version);

    public ValueTask Done => new(this, _source.Version);

    public bool TryFinish(object? response, Exception? error)
    {
        if (Interlocked.Exchange(ref _isFinished, 1) != 0)
        {
            return false;
        }

        _response = response;
        _error = error;
        return true;
    }

    /// <summary>Whether the caller handles the answer so quickly that the loop or the applier may run its continuation.</summary>
    public virtual bool IsShort => false;

    protected object? Response => _response;

    protected bool HasFailed => _error is not null;

    /// <summary>Runs the caller's continuation on this thread. Call it once, after <see cref="TryFinish"/>.</summary>
    public void Release()
    {
        if (_error is not null)
        {
            _source.SetException(_error);
        }
        else
        {
            _source.SetResult(_response!);
        }
    }

    object IValueTaskSource<object>.GetResult(short token) => _source.GetResult(token);

    void IValueTaskSource.GetResult(short token) => _source.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _source.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _source.OnCompleted(continuation, state, token, flags);
}
