using Medallion.Threading;

namespace Quorate.DistributedLock;

/// <summary>Admits a fixed number of holders at a time, across all processes.</summary>
public class EtcdDistributedSemaphore : EtcdDistributedPrimitive, IDistributedSemaphore
{
    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdDistributedSemaphore()
        : base("", null)
    {
    }

    internal EtcdDistributedSemaphore(string name, int maxCount, LockAcquirer acquirer)
        : base(name, acquirer) =>
        MaxCount = maxCount;

    /// <summary>The number of holders that the semaphore admits.</summary>
    public virtual int MaxCount { get; }

    ValueTask<IDistributedSynchronizationHandle?> IDistributedSemaphore.TryAcquireAsync(TimeSpan timeout,
        CancellationToken cancellationToken) => LockAcquirer.AsInterface(TryAcquireAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedSemaphore.AcquireAsync(TimeSpan? timeout,
        CancellationToken cancellationToken) => LockAcquirer.AsInterface(AcquireAsync(timeout, cancellationToken))!;

    IDistributedSynchronizationHandle? IDistributedSemaphore.TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedSemaphore.Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Acquire(timeout, cancellationToken);
}
