using Quorate.Fairness;

namespace Quorate.Proxy.Api;

/// <summary>
/// Limits the writes that are forwarded at a time, because the buffers of a call to a member take several times the memory of a
/// call that waits. The memory budget bounds the waiting calls. It is thread-safe.
/// </summary>
/// <remarks>Callers with another pending write get only three quarters of the places, so others pass their backlog.</remarks>
internal sealed class ForwardedWriteLimit(int places)
{
    private readonly (SemaphoreSlim All, SemaphoreSlim Busy) _places = (new(places), new(places - (places / 4)));
    private readonly Dictionary<Account, int> _pending = [];

    public async Task<T> RunAsync<T>(Account caller, Func<Task<T>> write, CancellationToken cancellation)
    {
        bool isBusy = Count(caller, 1) > 1;
        try
        {
            return await (isBusy ? HoldAsync(_places.Busy, ForwardAsync, cancellation) : ForwardAsync()).ConfigureAwait(false);
        }
        finally
        {
            Count(caller, -1);
        }

        Task<T> ForwardAsync() => HoldAsync(_places.All, write, cancellation);
    }

    private static async Task<T> HoldAsync<T>(SemaphoreSlim free, Func<Task<T>> work, CancellationToken cancellation)
    {
        await free.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            return await work().ConfigureAwait(false);
        }
        finally
        {
            free.Release();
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
