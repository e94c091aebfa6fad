using Medallion.Threading;
using Quorate.Client;

namespace Quorate.DistributedLock;

/// <summary>
/// A lock or a place in a semaphore. It is released by disposing the handle, or else when the handle is garbage collected.
/// </summary>
public class EtcdDistributedSynchronizationHandle : IDistributedSynchronizationHandle
{
    private readonly LockQueueEntry? _entry;
    private volatile bool _isDisposed;

    internal EtcdDistributedSynchronizationHandle(LockQueueEntry entry) => _entry = entry;

    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdDistributedSynchronizationHandle()
    {
    }

    ~EtcdDistributedSynchronizationHandle() => _entry?.LeaveForgotten();

    /// <summary>
    /// Cancelled when somebody has removed the key or the lease of the lock. If the cluster cannot be reached, it is cancelled a
    /// fifth of the time to live before another process can acquire the lock. Disposing the handle does not cancel it.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The handle is disposed.</exception>
    public virtual CancellationToken HandleLostToken
    {
        get
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return Entry.Lost;
        }
    }

    /// <summary>
    /// The creation revision of this handle's key, which is larger for each later contender for the lock. A resource can use it
    /// to reject a late write from an earlier holder of an exclusive lock.
    /// </summary>
    public virtual long FencingToken => Entry.Revision;

    /// <summary>A condition for transactions in the same cluster. It is true while this handle holds the lock.</summary>
    public virtual Condition IsHeld => Entry.IsHeld;

    private LockQueueEntry Entry => _entry ?? throw NotMockedErrors.NotOverridden(this);

    public virtual ValueTask DisposeAsync()
    {
        _isDisposed = true;
        GC.SuppressFinalize(this);
        return _entry is null ? default : new ValueTask(_entry.LeaveAsync(cancelsLost: false));
    }

    public virtual void Dispose() => Task.Run(async () => await DisposeAsync().ConfigureAwait(false)).GetAwaiter().GetResult();
}
