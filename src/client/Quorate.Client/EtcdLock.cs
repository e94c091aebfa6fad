namespace Quorate.Client;

/// <summary>
/// A lock. It is held until it is disposed, its session is lost, or somebody deletes its key. Add the condition
/// <see cref="IsHeld"/> to the transactions that the lock protects. The cluster then refuses a write that comes too late, for
/// example because the process was suspended.
/// </summary>
public class EtcdLock : IAsyncDisposable
{
    private readonly LockQueueEntry? _entry;

    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdLock()
    {
    }

    private EtcdLock(LockQueueEntry entry) => _entry = entry;

    /// <summary>The key that the lock has in the cluster.</summary>
    public virtual string Key => Entry.Key;

    /// <summary>
    /// The creation revision of the key. It is higher for each new holder, so it can serve as a fencing token.
    /// </summary>
    public virtual long Revision => Entry.Revision;

    /// <summary>A condition for transactions that is true while the lock is held.</summary>
    public virtual Condition IsHeld => Entry.IsHeld;

    /// <summary>
    /// Cancelled when the work under the lock must stop: when <see cref="EtcdSession.Lost"/> is cancelled, and when somebody has
    /// deleted the key. A release cancels it only if the lock has its own session, which ends with it.
    /// </summary>
    public virtual CancellationToken Lost => Entry.Lost;

    /// <summary>
    /// True if the lock was lost while it was held, because its session was lost or somebody deleted its key. Disposing the lock
    /// or its session is not a loss, and does not reset an earlier one.
    /// </summary>
    public virtual bool IsLost => Entry.IsLost;

    private LockQueueEntry Entry => _entry ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>Releases the lock. If no member can be reached, the release is repeated in the background.</summary>
    public virtual ValueTask DisposeAsync() => _entry is null ? default : new(_entry.LeaveAsync());

    internal static async Task<EtcdLock?> OfAsync(Task<LockQueueEntry?> acquiring) =>
        await acquiring.ConfigureAwait(false) is { } entry ? new EtcdLock(entry) : null;
}
