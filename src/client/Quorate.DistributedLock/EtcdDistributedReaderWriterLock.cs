using Medallion.Threading;
using Quorate.Client;

namespace Quorate.DistributedLock;

/// <summary>A lock that one writer or any number of readers hold at a time, across all processes.</summary>
public class EtcdDistributedReaderWriterLock : IDistributedReaderWriterLock
{
    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdDistributedReaderWriterLock()
    {
    }

    internal EtcdDistributedReaderWriterLock(string name, LockAcquirer readers, LockAcquirer writers) =>
        (Name, Readers, Writers) = (name, readers, writers);

    /// <summary>The name that was passed to the provider. All processes that use it share the lock.</summary>
    public virtual string Name { get; } = "";

    private LockAcquirer Readers => field ?? throw NotMockedErrors.NotOverridden(this);

    private LockAcquirer Writers => field ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>
    /// Acquires the lock as one of its readers. Returns null if the timeout expires first; with a timeout of zero it does not
    /// wait.
    /// </summary>
    /// <exception cref="EtcdException">No member can be reached, or the cluster refused the request.</exception>
    public virtual ValueTask<EtcdDistributedSynchronizationHandle?> TryAcquireReadLockAsync(TimeSpan timeout = default,
        CancellationToken cancellationToken = default) => Readers.TryAcquireAsync(timeout, cancellationToken);

    /// <summary>Waits until it has acquired the lock as one of its readers.</summary>
    /// <param name="timeout">Null to wait without a limit.</param>
    /// <exception cref="TimeoutException">The timeout expired first.</exception>
    /// <exception cref="EtcdException">No member can be reached, or the cluster refused the request.</exception>
    public virtual ValueTask<EtcdDistributedSynchronizationHandle> AcquireReadLockAsync(TimeSpan? timeout = null,
        CancellationToken cancellationToken = default) => Readers.AcquireAsync(timeout, cancellationToken);

    /// <inheritdoc cref="TryAcquireReadLockAsync"/>
    public virtual EtcdDistributedSynchronizationHandle? TryAcquireReadLock(TimeSpan timeout = default,
        CancellationToken cancellationToken = default) => Readers.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc cref="AcquireReadLockAsync"/>
    public virtual EtcdDistributedSynchronizationHandle AcquireReadLock(TimeSpan? timeout = null,
        CancellationToken cancellationToken = default) => Readers.Acquire(timeout, cancellationToken);

    /// <summary>
    /// Acquires the lock as its only writer. Returns null if the timeout expires first; with a timeout of zero it does not wait.
    /// </summary>
    /// <exception cref="EtcdException">No member can be reached, or the cluster refused the request.</exception>
    public virtual ValueTask<EtcdDistributedSynchronizationHandle?> TryAcquireWriteLockAsync(TimeSpan timeout = default,
        CancellationToken cancellationToken = default) => Writers.TryAcquireAsync(timeout, cancellationToken);

    /// <summary>Waits until it has acquired the lock as its only writer.</summary>
    /// <param name="timeout">Null to wait without a limit.</param>
    /// <exception cref="TimeoutException">The timeout expired first.</exception>
    /// <exception cref="EtcdException">No member can be reached, or the cluster refused the request.</exception>
    public virtual ValueTask<EtcdDistributedSynchronizationHandle> AcquireWriteLockAsync(TimeSpan? timeout = null,
        CancellationToken cancellationToken = default) => Writers.AcquireAsync(timeout, cancellationToken);

    /// <inheritdoc cref="TryAcquireWriteLockAsync"/>
    public virtual EtcdDistributedSynchronizationHandle? TryAcquireWriteLock(TimeSpan timeout = default,
        CancellationToken cancellationToken = default) => Writers.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc cref="AcquireWriteLockAsync"/>
    public virtual EtcdDistributedSynchronizationHandle AcquireWriteLock(TimeSpan? timeout = null,
        CancellationToken cancellationToken = default) => Writers.Acquire(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedReaderWriterLock.TryAcquireReadLockAsync(TimeSpan timeout,
        CancellationToken cancellationToken) => LockAcquirer.AsInterface(TryAcquireReadLockAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedReaderWriterLock.AcquireReadLockAsync(TimeSpan? timeout,
        CancellationToken cancellationToken) => LockAcquirer.AsInterface(AcquireReadLockAsync(timeout, cancellationToken))!;

    IDistributedSynchronizationHandle? IDistributedReaderWriterLock.TryAcquireReadLock(TimeSpan timeout,
        CancellationToken cancellationToken) => TryAcquireReadLock(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedReaderWriterLock.AcquireReadLock(TimeSpan? timeout,
        CancellationToken cancellationToken) => AcquireReadLock(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedReaderWriterLock.TryAcquireWriteLockAsync(TimeSpan timeout,
        CancellationToken cancellationToken) => LockAcquirer.AsInterface(TryAcquireWriteLockAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedReaderWriterLock.AcquireWriteLockAsync(TimeSpan? timeout,
        CancellationToken cancellationToken) => LockAcquirer.AsInterface(AcquireWriteLockAsync(timeout, cancellationToken))!;

    IDistributedSynchronizationHandle? IDistributedReaderWriterLock.TryAcquireWriteLock(TimeSpan timeout,
        CancellationToken cancellationToken) => TryAcquireWriteLock(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedReaderWriterLock.AcquireWriteLock(TimeSpan? timeout,
        CancellationToken cancellationToken) => AcquireWriteLock(timeout, cancellationToken);
}
