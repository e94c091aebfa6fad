using Grpc.Core;
using Medallion.Threading;
using Quorate.Client;

namespace Quorate.DistributedLock;

/// <summary>
/// Acquires a place in the queue of a lock or semaphore, with the timeout rules of the DistributedLock library. A timeout limits
/// the wait for other holders, and not the calls to the cluster. So a free lock is acquired however short the timeout is, and
/// null always means that somebody holds the lock.
/// </summary>
/// <param name="role">
/// The value of the contender's key, which tells readers from writers. It is empty only for the locks from <c>CreateLock</c>.
/// </param>
internal sealed class LockAcquirer(EtcdClient client, TimeSpan ttl, LockQueue queue, EtcdBytes role)
{
    /// <returns>Null if the timeout expired first.</returns>
    /// <exception cref="ArgumentOutOfRangeException">The timeout is invalid. The call throws it, not the task.</exception>
    /// <exception cref="EtcdException">No member can be reached, or the cluster refused the request.</exception>
    public ValueTask<EtcdDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout, CancellationToken cancellation) =>
        ToHandleAsync(TryEnterAsync(Checked(timeout), cancellation));

    /// <param name="timeout">Null to wait without a limit.</param>
    /// <exception cref="TimeoutException">The timeout expired first.</exception>
    public ValueTask<EtcdDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout, CancellationToken cancellation) =>
        ToHandleAsync(EnterAsync(Checked(timeout), cancellation))!;

    /// <remarks>
    /// The handle is created on the caller's thread, after the task has ended. If it were the task's result, the task could keep
    /// it reachable, and a handle that the caller has abandoned would not be finalized and release its lock.
    /// </remarks>
    public EtcdDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout, CancellationToken cancellation) =>
        ToHandle(Task.Run(() => TryEnterAsync(Checked(timeout), cancellation)).GetAwaiter().GetResult());

    public EtcdDistributedSynchronizationHandle Acquire(TimeSpan? timeout, CancellationToken cancellation) =>
        ToHandle(Task.Run(() => EnterAsync(Checked(timeout), cancellation)).GetAwaiter().GetResult())!;

    /// <summary>Converts the result of an asynchronous method to the type that the interfaces of DistributedLock use.</summary>
    public static async ValueTask<IDistributedSynchronizationHandle?> AsInterface<T>(ValueTask<T> handle)
        where T : IDistributedSynchronizationHandle? => await handle.ConfigureAwait(false);

    private static TimeSpan Checked(TimeSpan? timeout)
    {
        TimeSpan limit = timeout ?? Timeout.InfiniteTimeSpan;
        return limit == Timeout.InfiniteTimeSpan || limit.TotalMilliseconds is >= 0 and <= int.MaxValue ? limit
            : throw new ArgumentOutOfRangeException(nameof(timeout), limit, $"must be infinite, or 0 to {int.MaxValue} ms");
    }

    private static EtcdDistributedSynchronizationHandle? ToHandle(LockQueueEntry? entry) => entry is null ? null : new(entry);

    private static async ValueTask<EtcdDistributedSynchronizationHandle?> ToHandleAsync(Task<LockQueueEntry?> entering) =>
        ToHandle(await entering.ConfigureAwait(false));

    private async Task<LockQueueEntry?> EnterAsync(TimeSpan timeout, CancellationToken cancellation) =>
        await TryEnterAsync(timeout, cancellation).ConfigureAwait(false)
            ?? throw new TimeoutException($"not acquired within {timeout}");

    private async Task<LockQueueEntry?> TryEnterAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        using var wait = new CancellationTokenSource(timeout, client.Options.TimeProvider);
        try
        {
            return await LockQueueEntry.AcquireAsync(client, ttl, queue, role, wait.Token, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.SessionExpired && !role.Memory.IsEmpty)
        {
            // A plain lock, whose role is empty, keeps the error that etcd's own lock reports. Semaphores and reader-writer locks
            // have no counterpart in etcd, so they get a clearer message.
            throw new EtcdException(StatusCode.Unavailable,
                "the place in the queue was lost: its lease expired because no member could be reached, or was revoked", error);
        }
    }
}
