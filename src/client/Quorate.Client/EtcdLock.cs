namespace Quorate.Client;

/// <summary>
/// A lock. It is held until it is disposed or its session is lost. Add the condition <see cref="IsHeld"/> to the transactions
/// that the lock protects. The cluster then refuses a write that comes too late, for example because the process was suspended.
/// </summary>
public sealed class EtcdLock : IAsyncDisposable
{
    private readonly LockQueueEntry _entry;
    private readonly EtcdSession? _ownSession;

    /// <param name="ownSession">A session that ends with the lock; null if the caller keeps the session.</param>
    private EtcdLock(LockQueueEntry entry, EtcdSession session, EtcdSession? ownSession) =>
        (_entry, Lost, _ownSession) = (entry, session.Lost, ownSession);

    /// <summary>The key that the lock has in the cluster.</summary>
    public string Key => _entry.Key;

    /// <summary>
    /// The creation revision of the key. It is higher for each new holder, so it can serve as a fencing token.
    /// </summary>
    public long Revision => _entry.Revision;

    /// <summary>A condition for transactions that is true while the lock is held.</summary>
    public Condition IsHeld => _entry.IsHeld;

    /// <summary>Cancelled when the session of the lock has ended or was lost. Another process may then hold the lock.</summary>
    public CancellationToken Lost { get; }

    /// <summary>Releases the lock. If no member can be reached, the release is repeated in the background.</summary>
    public ValueTask DisposeAsync() => _ownSession?.DisposeAsync() ?? new ValueTask(_entry.LeaveAsync());

    /// <param name="waits">If false, the method returns null when the lock is not free.</param>
    /// <param name="ownsSession">The session ends with the lock, or when the lock cannot be acquired.</param>
    internal static async Task<EtcdLock?> AcquireAsync(EtcdSession session, string name, bool waits, bool ownsSession,
        CancellationToken cancellation)
    {
        bool isHeld = false;
        try
        {
            LockQueueEntry? entry = await LockQueueEntry.EnterAsync(session, name, "", waits, cancellation).ConfigureAwait(false);
            if (entry is { IsFirst: false })
            {
                await (waits ? entry.WaitAsync(cancellation) : entry.LeaveAsync()).ConfigureAwait(false);
            }

            isHeld = entry is not null && (waits || entry.IsFirst);
            return isHeld ? new EtcdLock(entry!, session, ownsSession ? session : null) : null;
        }
        finally
        {
            if (!isHeld && ownsSession)
            {
                await session.DisposeAsync().ConfigureAwait(false);
            }
        }
    }
}
