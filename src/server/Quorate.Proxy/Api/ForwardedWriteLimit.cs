using Quorate.Fairness;

namespace Quorate.Proxy.Api;

/// <summary>
/// Limits the writes that are forwarded at a time, because the buffers of a call to a member take several times the memory of a
/// call that waits. The memory budget bounds the waiting calls. It is thread-safe.
/// </summary>
/// <remarks>A quarter of the places is for callers with no other pending write, who thus pass the backlog of others.</remarks>
internal sealed class ForwardedWriteLimit(int places)
{
    private readonly (SemaphoreSlim Quiet, SemaphoreSlim Busy) _places = (new(places / 4), new(places - (places / 4)));
    private readonly Dictionary<Account, int> _pending = [];

    public async Task<T> RunAsync<T>(Account caller, Func<Task<T>> write, CancellationToken cancellation)
    {
        SemaphoreSlim free = Count(caller, 1) == 1 ? _places.Quiet : _places.Busy;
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
