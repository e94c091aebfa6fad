using Medallion.Threading;

namespace Quorate.DistributedLock;

/// <summary>A lock with one holder at a time, across all processes.</summary>
public class EtcdDistributedLock : EtcdDistributedPrimitive, IDistributedLock
{
    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdDistributedLock()
        : base("", null)
    {
    }

    internal EtcdDistributedLock(string name, LockAcquirer acquirer)
        : base(name, acquirer)
    {
    }

    ValueTask<IDistributedSynchronizationHandle?> IDistributedLock.TryAcquireAsync(TimeSpan timeout,
        CancellationToken cancellationToken) => LockAcquirer.AsInterface(TryAcquireAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedLock.AcquireAsync(TimeSpan? timeout,
        CancellationToken cancellationToken) => LockAcquirer.AsInterface(AcquireAsync(timeout, cancellationToken))!;

    IDistributedSynchronizationHandle? IDistributedLock.TryAcquire(TimeSpan timeout, CancellationToken cancellationToken) =>
        TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedLock.Acquire(TimeSpan? timeout, CancellationToken cancellationToken) =>
        Acquire(timeout, cancellationToken);
}
