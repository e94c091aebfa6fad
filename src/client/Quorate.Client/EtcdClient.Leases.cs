using Quorate.Client.Connections;
using Quorate.Client.Leasing;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>Leases.</summary>
public partial class EtcdClient
{
    /// <summary>
    /// Creates a lease. If it is not renewed in time, the cluster deletes it with all keys that are attached to it. It may
    /// outlive its time: a new Raft leader, or a restart of the cluster, starts the time of every lease again.
    /// </summary>
    /// <param name="ttl">The time to live. It is rounded up to seconds, and the cluster may raise it to its minimum.</param>
    /// <param name="id">The id of the lease; 0 to let the cluster choose one.</param>
    public virtual async Task<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, long id = 0, CancellationToken cancellation = default) =>
        (await GrantLeaseAsync(ttl, id, mayRepeat: false, cancellation).ConfigureAwait(false)).Lease;

    /// <summary>Deletes a lease with all keys that are attached to it.</summary>
    public virtual Task RevokeLeaseAsync(long id, CancellationToken cancellation = default) =>
        CallAsync((calls, options) => new Lease.LeaseClient(calls).LeaseRevokeAsync(new LeaseRevokeRequest { ID = id }, options),
            false, cancellation);

    /// <summary>Reads the state of a lease. Returns null if it does not exist.</summary>
    public virtual async Task<LeaseInfo?> GetLeaseAsync(long id, bool withKeys = false, CancellationToken cancellation = default)
    {
        var request = new LeaseTimeToLiveRequest { ID = id, Keys = withKeys };
        LeaseTimeToLiveResponse response = await CallAsync(
            (calls, options) => new Lease.LeaseClient(calls).LeaseTimeToLiveAsync(request, options), true, cancellation)
                .ConfigureAwait(false);
        return response.TTL < 0
            ? null
            : new LeaseInfo(id, TimeSpan.FromSeconds(response.GrantedTTL), TimeSpan.FromSeconds(response.TTL),
                [.. response.Keys.Select(EtcdBytes.Of)]);
    }

    /// <summary>Lists the ids of all leases.</summary>
    public virtual async Task<IReadOnlyList<long>> ListLeasesAsync(CancellationToken cancellation = default)
    {
        LeaseLeasesResponse response = await CallAsync(
            (calls, options) => new Lease.LeaseClient(calls).LeaseLeasesAsync(new LeaseLeasesRequest(), options), true,
                cancellation)
            .ConfigureAwait(false);
        return [.. response.Leases.Select(lease => lease.ID)];
    }

    /// <summary>
    /// Renews a lease once. Returns the new time to live, or null if the lease does not exist. Sessions renew their leases
    /// themselves.
    /// </summary>
    public virtual async Task<TimeSpan?> RenewLeaseAsync(long id, CancellationToken cancellation = default) =>
        (await RenewLeaseOnceAsync(id, cancellation).ConfigureAwait(false)).TTL is > 0 and long ttl ? TimeSpan.FromSeconds(ttl)
            : null;

    /// <summary>
    /// Creates a lease and renews it until the session is disposed. All sessions of a client share one stream for the renewals.
    /// </summary>
    /// <param name="ttl">
    /// How long the lease lives after this process has crashed or lost its connection; 60 seconds if it is null. A new Raft
    /// leader or a restart of the cluster starts this time again.
    /// </param>
    public virtual async Task<EtcdSession> OpenSessionAsync(TimeSpan? ttl = null, CancellationToken cancellation = default)
    {
        using IDisposable? hold = (Options.TimeProvider as IJumpingClock)?.Hold();

        // The request is safe to repeat. If an earlier attempt created a lease but its response was lost, that lease has no keys
        // and simply expires.
        (LeaseInfo lease, long asked) = await GrantLeaseAsync(ttl ?? TimeSpan.FromSeconds(60), 0, mayRepeat: true, cancellation)
            .ConfigureAwait(false);
        return new EtcdSession(this, Connection.Leases.Keep(lease.Id, lease.GrantedTtl, asked));
    }

    /// <summary>Waits for the lock with this name. The lock has its own session, which ends with it.</summary>
    /// <param name="ttl">
    /// How long the lock stays held after this process has crashed or lost its connection; 60 seconds if it is null. A new Raft
    /// leader or a restart of the cluster starts this time again.
    /// </param>
    /// <exception cref="EtcdException">No member can be reached, or the session was lost while waiting.</exception>
    public virtual Task<EtcdLock> LockAsync(string name, TimeSpan? ttl = null, CancellationToken cancellation = default) =>
        EtcdLock.OfAsync(LockQueueEntry.AcquireAsync(this, ttl, new LockQueue(name), "", CancellationToken.None, cancellation))!;

    /// <summary>Acquires a lock if it is free. Returns null if somebody holds it. The lock has its own session.</summary>
    /// <param name="ttl">
    /// How long the lock stays held after this process has crashed or lost its connection; 60 seconds if it is null. A new Raft
    /// leader or a restart of the cluster starts this time again.
    /// </param>
    /// <exception cref="EtcdException">No member can be reached.</exception>
    public virtual Task<EtcdLock?> TryLockAsync(string name, TimeSpan? ttl = null, CancellationToken cancellation = default) =>
        EtcdLock.OfAsync(LockQueueEntry.AcquireAsync(this, ttl, new LockQueue(name), "", LockQueueEntry.NoWait, cancellation));

    /// <summary>
    /// Keeps a key in the cluster until the registration is disposed or this process ends. If the key is deleted or expires, it
    /// is put again.
    /// </summary>
    /// <param name="ttl">
    /// How long the key remains after this process has crashed or lost its connection; 60 seconds if it is null. A new Raft
    /// leader or a restart of the cluster starts this time again.
    /// </param>
    /// <exception cref="EtcdException">The key could not be put the first time.</exception>
    public virtual Task<EtcdRegistration> RegisterAsync(EtcdBytes key, EtcdBytes value, TimeSpan? ttl = null,
        CancellationToken cancellation = default) => EtcdRegistration.StartAsync(this, key, value, ttl, cancellation);

    /// <summary>
    /// Creates a session for an existing lease, for example one that another process kept with <see cref="EtcdSession.Abandon"/>.
    /// </summary>
    /// <exception cref="EtcdException">The lease does not exist.</exception>
    public virtual async Task<EtcdSession> ResumeSessionAsync(long lease, CancellationToken cancellation = default)
    {
        using IDisposable? hold = (Options.TimeProvider as IJumpingClock)?.Hold();
        long asked = Options.TimeProvider.GetTimestamp();
        TimeSpan ttl = await RenewLeaseAsync(lease, cancellation).ConfigureAwait(false) ?? throw EtcdErrors.LeaseNotFound;
        return new EtcdSession(this, Connection.Leases.Keep(lease, ttl, asked)) { IsResumed = true };
    }

    /// <summary>Creates a loop that restarts a background task after errors, with this client's logger and clock.</summary>
    internal BackgroundLoop CreateLoop(string activity) =>
        new(activity, Options.LoggerFactory.CreateLogger(ClientTelemetry.Name), Options.TimeProvider, Denial);

    /// <summary>Renews a lease once. In the answer, the time to live is 0 if the lease does not exist.</summary>
    /// <remarks>A lease can be renewed twice without harm, so the request may be repeated like a read.</remarks>
    internal Task<LeaseKeepAliveResponse> RenewLeaseOnceAsync(long id, CancellationToken cancellation = default) =>
        CallAsync(new LeaseKeepAliveRequest { ID = id }, static (calls, options, request) =>
            DuplexCalls.AsUnary(() => new Lease.LeaseClient(calls).LeaseKeepAlive(options), request), isRead: true, cancellation);

    /// <returns>
    /// The lease, and the timestamp at which the last attempt was sent. The member cannot have started the lease's time earlier,
    /// so it is safe to count the time to live from there.
    /// </returns>
    private async Task<(LeaseInfo Lease, long Asked)> GrantLeaseAsync(TimeSpan ttl, long id, bool mayRepeat,
        CancellationToken cancellation)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(ttl, TimeSpan.Zero);
        var request = new LeaseGrantRequest { TTL = (long)Math.Ceiling(ttl.TotalSeconds), ID = id };
        long asked = 0;
        LeaseGrantResponse response = await CallAsync(request, (calls, options, grant) =>
        {
            asked = Options.TimeProvider.GetTimestamp();
            return new Lease.LeaseClient(calls).LeaseGrantAsync(grant, options);
        }, mayRepeat, cancellation).ConfigureAwait(false);
        TimeSpan granted = TimeSpan.FromSeconds(response.TTL);
        return (new LeaseInfo(response.ID, granted, granted, []), asked);
    }
}
