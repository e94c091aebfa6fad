using Medallion.Threading;
using Quorate.Client;

namespace Quorate.DistributedLock;

/// <summary>A lock or a place in a semaphore. It is released by disposing the handle.</summary>
public sealed class EtcdDistributedSynchronizationHandle : IDistributedSynchronizationHandle
{
    private readonly IAsyncDisposable _held;

    internal EtcdDistributedSynchronizationHandle(IAsyncDisposable held, CancellationToken lost, string key, long revision)
    {
        (_held, HandleLostToken, FencingToken) = (held, lost, revision);
        IsHeld = Condition.CreateRevision(key, Comparison.Equal, revision);
    }

    /// <summary>
    /// Cancelled when another process may have acquired the lock, because the lease could not be renewed in time.
    /// <see cref="DisposeAsync"/> cancels it too.
    /// </summary>
    public CancellationToken HandleLostToken { get; }

    /// <summary>
    /// A number that is larger for each new holder. A resource can use it to reject a late write from an earlier holder.
    /// </summary>
    public long FencingToken { get; }

    /// <summary>A condition for transactions in the same cluster. It is true while this handle holds the lock.</summary>
    public Condition IsHeld { get; }

    public ValueTask DisposeAsync() => _held.DisposeAsync();

    public void Dispose() => Task.Run(async () => await DisposeAsync().ConfigureAwait(false)).GetAwaiter().GetResult();
}
