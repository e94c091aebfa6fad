using Medallion.Threading;

namespace Quorate.DistributedLock;

/// <summary>
/// The queue in which processes wait for the same lock or semaphore. This class applies the timeouts of DistributedLock; its
/// subclasses decide who may enter.
/// </summary>
internal abstract class LockQueue
{
    /// <returns>Null if the timeout expired first.</returns>
    /// <exception cref="ArgumentOutOfRangeException">
    /// The timeout is negative, and not <see cref="Timeout.InfiniteTimeSpan"/>.
    /// </exception>
    /// <exception cref="EtcdException">No member can be reached, or the cluster refused the request.</exception>
    public async ValueTask<EtcdDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout,
        CancellationToken cancellation)
    {
        if (timeout < TimeSpan.Zero && timeout != Timeout.InfiniteTimeSpan)
        {
            throw new ArgumentOutOfRangeException(nameof(timeout), timeout, "a timeout must not be negative");
        }

        if (timeout == TimeSpan.Zero)
        {
            return await EnterAsync(waits: false, cancellation).ConfigureAwait(false);
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(timeout);
        try
        {
            return await EnterAsync(waits: true, limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <param name="timeout">Null to wait without a limit.</param>
    /// <exception cref="TimeoutException">The timeout expired first.</exception>
    public async ValueTask<EtcdDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout,
        CancellationToken cancellation) =>
        await TryAcquireAsync(timeout ?? Timeout.InfiniteTimeSpan, cancellation).ConfigureAwait(false)
            ?? throw new TimeoutException($"not acquired within {timeout}");

    public EtcdDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellation) =>
        Task.Run(async () => await TryAcquireAsync(timeout, cancellation).ConfigureAwait(false)).GetAwaiter().GetResult();

    public EtcdDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellation) =>
        Task.Run(async () => await AcquireAsync(timeout, cancellation).ConfigureAwait(false)).GetAwaiter().GetResult();

    /// <summary>Converts the result of an asynchronous method to the type that the interfaces of DistributedLock use.</summary>
    public static async ValueTask<IDistributedSynchronizationHandle?> AsInterface<T>(ValueTask<T> handle)
        where T : IDistributedSynchronizationHandle? => await handle.ConfigureAwait(false);

    /// <param name="waits">If false, the method returns null at once if somebody else holds the lock.</param>
    protected abstract Task<EtcdDistributedSynchronizationHandle?> EnterAsync(bool waits, CancellationToken cancellation);
}
