using Quorate.Client;

namespace Quorate.DistributedLock;

/// <summary>The base class of locks and semaphores, with the methods that acquire them.</summary>
public abstract class EtcdDistributedPrimitive
{
    private readonly LockAcquirer? _acquirer;

    private protected EtcdDistributedPrimitive(string name, LockAcquirer? acquirer) => (Name, _acquirer) = (name, acquirer);

    /// <summary>The name that was passed to the provider. All processes that use it share the lock or semaphore.</summary>
    public virtual string Name { get; }

    private LockAcquirer Places => _acquirer ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>
    /// Acquires the lock, or a place in the semaphore. Returns null if the timeout expires first; with a timeout of zero it does
    /// not wait.
    /// </summary>
    /// <exception cref="EtcdException">No member can be reached, or the cluster refused the request.</exception>
    public virtual ValueTask<EtcdDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout = default,
        CancellationToken cancellationToken = default) => Places.TryAcquireAsync(timeout, cancellationToken);

    /// <summary>Waits until it has acquired the lock, or a place in the semaphore.</summary>
    /// <param name="timeout">Null to wait without a limit.</param>
    /// <exception cref="TimeoutException">The timeout expired first.</exception>
    /// <exception cref="EtcdException">No member can be reached, or the cluster refused the request.</exception>
    public virtual ValueTask<EtcdDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout = null,
        CancellationToken cancellationToken = default) => Places.AcquireAsync(timeout, cancellationToken);

    /// <inheritdoc cref="TryAcquireAsync"/>
    public virtual EtcdDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout = default,
        CancellationToken cancellationToken = default) => Places.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc cref="AcquireAsync"/>
    public virtual EtcdDistributedSynchronizationHandle Acquire(TimeSpan? timeout = null,
        CancellationToken cancellationToken = default) => Places.Acquire(timeout, cancellationToken);
}
