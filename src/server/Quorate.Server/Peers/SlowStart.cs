namespace Quorate.Server.Peers;

/// <summary>
/// Limits concurrent requests that each take a connection. A TLS handshake costs as much as many requests, so the limit starts
/// low, and grows only with the requests that complete while it is reached. It is thread-safe.
/// </summary>
internal sealed class SlowStart(TimeProvider time)
{
    private const int InitialLimit = 8;

    /// <summary>It leaves enough connections for other requests.</summary>
    private const int MaxLimit = 256;

    private const int RequestsPerStep = 16;

    /// <summary>After this time, the pool has closed the connections that were not needed.</summary>
    private static readonly TimeSpan s_idleTime = TimeSpan.FromSeconds(4);

    private readonly Lock _lock = new();
    private readonly SemaphoreSlim _free = new(InitialLimit);
    private int _limit = InitialLimit;
    private long _completed;
    private long _reachedAt;

    public Task WaitAsync(CancellationToken cancellation)
    {
        lock (_lock)
        {
            while (_limit > InitialLimit && time.GetElapsedTime(_reachedAt) > s_idleTime && _free.Wait(0, CancellationToken.None))
            {
                _limit--;
            }

            return _free.WaitAsync(cancellation);
        }
    }

    public void Release()
    {
        lock (_lock)
        {
            bool isReached = _free.CurrentCount == 0;
            int growth = isReached && ++_completed % RequestsPerStep == 0 && _limit < MaxLimit ? 1 : 0;
            (_limit, _reachedAt) = (_limit + growth, isReached ? time.GetTimestamp() : _reachedAt);
            _free.Release(1 + growth);
        }
    }
}
