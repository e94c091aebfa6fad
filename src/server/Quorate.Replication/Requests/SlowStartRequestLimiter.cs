using Quorate.Fairness;
using Quorate.Replication.Context;

namespace Quorate.Replication.Requests;

/// <summary>
/// Limits concurrent requests that each take a connection. A TLS handshake costs as much as many requests, so the limit starts
/// low, and grows only with the requests that complete while it is reached. Callers take turns. It is thread-safe.
/// </summary>
/// <param name="continuations">See <see cref="MemberContext.ContinuationOptions"/>.</param>
internal sealed class SlowStartRequestLimiter(TimeProvider time, TaskCreationOptions continuations)
{
    private const int InitialLimit = 8;

    /// <summary>
    /// The highest value to which the limit grows. It leaves enough connections to the peer for other requests.
    /// </summary>
    private const int MaxLimit = 256;

    private const int RequestsPerStep = 16;

    /// <summary>
    /// If the limit has not been reached for this long, it starts low again, because the connection pool has closed its idle
    /// connections by then.
    /// </summary>
    private static readonly TimeSpan s_idleTime = TimeSpan.FromSeconds(4);

    private readonly Lock _lock = new();
    private readonly RoundRobin<TaskCompletionSource> _waiting = new();
    private int _running;
    private int _limit = InitialLimit;
    private long _completed;
    private long _reachedAt;

    /// <summary>Waits until a request may start. Unless this throws, <see cref="Release"/> must follow.</summary>
    public async Task WaitAsync(IQueuedCall? call, CancellationToken cancellation)
    {
        TaskCompletionSource turn;
        lock (_lock)
        {
            if (time.GetElapsedTime(_reachedAt) > s_idleTime)
            {
                _limit = Math.Max(InitialLimit, _running);
            }

            if (_running < _limit)
            {
                _running++;
                return;
            }

            _waiting.Add(turn = new TaskCompletionSource(continuations), call);
        }

        using CancellationTokenRegistration leaving = cancellation.Register(() => Cancel(turn, cancellation));
        await turn.Task.ConfigureAwait(false);
    }

    public void Release()
    {
        List<TaskCompletionSource> admitted = [];
        lock (_lock)
        {
            if (_running-- == _limit)
            {
                _reachedAt = time.GetTimestamp();
                _limit += ++_completed % RequestsPerStep == 0 && _limit < MaxLimit ? 1 : 0;
            }

            for (; _running < _limit && _waiting.Take() is { } next; _running++)
            {
                admitted.Add(next);
            }
        }

        admitted.ForEach(turn => turn.SetResult());
    }

    private void Cancel(TaskCompletionSource turn, CancellationToken cancellation)
    {
        lock (_lock)
        {
            if (!_waiting.Remove(turn))
            {
                return;
            }
        }

        turn.SetCanceled(cancellation);
    }
}
