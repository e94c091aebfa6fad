using Quorate.Fairness;

namespace Quorate.Proxy.Api;

/// <summary>
/// Limits the writes that are forwarded at a time, because the buffers of a call to a member take several times the memory of a
/// call that waits. The memory budget bounds the waiting calls. It is thread-safe.
/// </summary>
/// <remarks>Callers with few pending writes have their own places, so they do not wait behind the backlog of others.</remarks>
/// <param name="places">The number of places for each of the two kinds of callers.</param>
internal sealed class ForwardedWriteLimit(int places)
{
    private const int FewWrites = 4;

    private readonly (SemaphoreSlim Quiet, SemaphoreSlim Busy) _places = (new(places), new(places));
    private readonly Dictionary<Account, int> _pending = [];

    public async Task<T> RunAsync<T>(Account caller, Func<Task<T>> write, CancellationToken cancellation)
    {
        SemaphoreSlim free = Count(caller, 1) <= FewWrites ? _places.Quiet : _places.Busy;
        try
        {
            await free.WaitAsync(cancellation).ConfigureAwait(false);
            try
            {
                return await write().ConfigureAwait(false);
            }
            finally
            {
                free.Release();
            }
        }
        finally
        {
            Count(caller, -1);
        }
    }

    /// <summary>Changes and returns the number of a caller's writes that run or wait.</summary>
    private int Count(Account caller, int change)
    {
        lock (_pending)
        {
            int count = _pending[caller] = _pending.GetValueOrDefault(caller) + change;
            if (count == 0)
            {
                _pending.Remove(caller);
            }

            return count;
        }
    }
}
