using Quorate.Client.Leasing;

namespace Quorate.Client;

/// <summary>
/// A lease that the client renews, for locks and elections. The session is lost if the lease cannot be renewed for four fifths of
/// its time to live. <see cref="Lost"/> is then cancelled, and <see cref="IsLost"/> is true. A lost session does not come back.
/// Use <see cref="EtcdRegistration"/> or <see cref="EtcdClient.RunAsLeaderAsync"/> for keys and elections that recover by
/// themselves.
/// </summary>
public class EtcdSession : IAsyncDisposable
{
    private int _isClosed;

    internal EtcdSession(EtcdClient client, KeptLease lease) => (Client, Lease, UnusedLockKeyCleaner) =
        (client, lease, new(this));

    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdSession() => (_isClosed, UnusedLockKeyCleaner) = (1, new(this));

    public virtual EtcdClient Client => field ?? throw NotMockedErrors.NotOverridden(this);

    public virtual long LeaseId => Lease.Id;

    /// <summary>
    /// Cancelled when the lease has ended or may end soon. If the cluster cannot be reached, that is a fifth of the time to live
    /// before other processes can acquire the locks of this session, so that work can stop in time. <see cref="DisposeAsync"/>
    /// cancels it too; <see cref="IsLost"/> distinguishes the two cases.
    /// </summary>
    public virtual CancellationToken Lost => Lease.End.Token;

    /// <summary>
    /// True if the lease ended unexpectedly: it was not renewed in time, or somebody revoked it. False while the session lives
    /// and after a normal end.
    /// </summary>
    public virtual bool IsLost => Lease.End.IsLoss;

    internal KeptLease Lease => field ?? throw NotMockedErrors.NotOverridden(this);

    internal UnusedLockKeyCleaner UnusedLockKeyCleaner { get; }

    /// <summary>The lease comes from another session, so it may already have keys.</summary>
    internal bool IsResumed { get; init; }

    /// <summary>
    /// Waits for the lock with this name. One task holds it at a time, across all processes and also among the tasks that share
    /// this session.
    /// </summary>
    /// <exception cref="EtcdException">The session was lost.</exception>
    public virtual Task<EtcdLock> LockAsync(string name, CancellationToken cancellation = default) =>
        EtcdLock.OfAsync(AcquireAsync(name, value: default, CancellationToken.None, cancellation))!;

    /// <summary>Acquires a lock if it is free. Returns null if another process or task holds it.</summary>
    public virtual Task<EtcdLock?> TryLockAsync(string name, CancellationToken cancellation = default) =>
        EtcdLock.OfAsync(AcquireAsync(name, value: default, LockQueueEntry.NoWait, cancellation));

    /// <summary>
    /// Waits until this process is the leader of the election with this name. Tasks that share this session wait for each other.
    /// </summary>
    /// <param name="value">The value that other clients read to find out who leads.</param>
    /// <exception cref="EtcdException">The session was lost, or no member can be reached.</exception>
    public virtual Task<Leadership> CampaignAsync(string name, EtcdBytes value, CancellationToken cancellation = default) =>
        Leadership.OfAsync(AcquireAsync(name, value, CancellationToken.None, cancellation));

    /// <summary>
    /// Stops the renewal without ending the lease. Until the lease expires, another process can continue the session with
    /// <see cref="EtcdClient.ResumeSessionAsync"/>.
    /// </summary>
    public virtual void Abandon()
    {
        Volatile.Write(ref _isClosed, 1);
        Client.Connection.Leases.Leave(Lease);
    }

    /// <summary>
    /// Ends the lease and releases all locks of the session. If no member can be reached, the method tries again for at most
    /// <see cref="EtcdClientOptions.CallTimeout"/> (5 seconds if that is null), and then continues in the background. After
    /// <c>Abandon</c>, it does nothing.
    /// </summary>
    public virtual async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
        {
            return;
        }

        // Stop the renewal first. Otherwise the keeper could report the lease as lost while it is being revoked.
        Client.Connection.Leases.Leave(Lease);
        Lease.End.Raise(isLoss: false);
        if (!Lease.IsGone)
        {
            await Client.Connection.Leases.EndAsync(Lease).ConfigureAwait(false);
        }
    }

    private Task<LockQueueEntry?> AcquireAsync(string name, EtcdBytes value, CancellationToken wait,
        CancellationToken cancellation) =>
        LockQueueEntry.AcquireAsync(this, ownsSession: false, new LockQueue(name), value, wait, cancellation);
}
