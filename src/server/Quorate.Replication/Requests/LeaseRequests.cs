using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Requests;

/// <summary>Renews and reads leases on the leader; other members forward the requests to it (spec 02 §11, 04 §4.6).</summary>
/// <remarks>
/// An acknowledged renewal promises that the lease does not expire for its TTL, counted from when the client sent the request.
/// Renewals are not written to the log, so three things must ensure that. First, the leader confirms with a quorum, after the
/// request has arrived, that it still leads. Any later leader is then elected after the request, and starts the TTL anew. A
/// deposed leader that skipped this step would confirm a lease that its successor may already have revoked. Second, a lease that
/// has expired on this leader is never renewed, because its revocation may be on its way. Third, <see cref="LeaseCheckpoints"/>
/// clears any checkpoint from which a later leader would take a shorter time.
/// </remarks>
internal sealed class LeaseRequests(MemberContext local, Lessor leases, LeaseCheckpoints checkpoints, ReadBarrier reads)
{
    public const string RenewPath = "/leases";

    private const string LookUpPath = "/leases/internal";

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(50);

    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly LeaderLocator _leader = new(local);
    private readonly RenewalForwarder _forwarder = new(local);

    /// <summary>
    /// Limits the renewals that are forwarded one by one, because each of them occupies a connection to the leader.
    /// </summary>
    private readonly SlowStartRequestLimiter _connections = new(local.Options.Time, local.ContinuationOptions);

    /// <summary>Renews a lease through the leader. Returns its time to live in seconds; 0 if it does not exist.</summary>
    public Task<long> RenewAsync(long id, IQueuedCall? call, CancellationToken cancellation) =>
        _forwarder.IsAvailable && leases.Exists(id)
            ? RenewInBatchAsync(id, call, cancellation)
            : RenewSinglyAsync(id, call, _time.GetTimestamp(), cancellation);

    public async Task<LeaseTimeToLiveResponse> TimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation) =>
        await OnLeaderAsync(_time.GetTimestamp(), () => LocalTimeToLiveAsync(id, withKeys, cancellation),
            (leader, limit) =>
                local.Transport.PostLeaseAsync(leader, LookUpPath, LeaseInternal.EncodeRequest(id, withKeys), limit),
            body => LeaseInternal.DecodeResponse(body), cancellation).ConfigureAwait(false) ?? Unknown(id);

    /// <summary>Renews a lease on this member, which must lead. Returns its time to live; 0 if it does not exist.</summary>
    public async Task<long> RenewLocalAsync(long id, CancellationToken cancellation)
    {
        ulong term = local.IsLeader ? local.State.Term : throw new NotPrimaryException();

        // Renew before the wait for the quorum as well as after it, so that the lease does not expire during the wait. If the
        // lease is unknown, its grant may be committed but not applied, so the wait must include the applier.
        bool isKnown = leases.IsPrimary && leases.Renew(id, out _) is not null;
        if (await ConfirmAsync(mustApply: !isKnown, cancellation).ConfigureAwait(false) is { } revoked && revoked.Contains(id))
        {
            await ConfirmAsync(mustApply: true, cancellation).ConfigureAwait(false);
        }

        long? ttl;
        while ((ttl = leases.Renew(id, out bool isExpired)) is null && isExpired)
        {
            // The lease has expired, and it is too late to renew it. Wait until it is revoked, so that its keys are gone when the
            // client is told that the lease no longer exists.
            await _time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
        }

        return ttl is null || await checkpoints.TryClearAsync(id, ttl.Value, term).ConfigureAwait(false)
            ? ttl ?? 0
            : throw new NotPrimaryException();
    }

    /// <inheritdoc cref="Running.Member.RenewLocalLeasesAsync"/>
    public async Task<long[]> RenewLocalAsync(long[] ids, CancellationToken cancellation)
    {
        ulong term = local.IsLeader ? local.State.Term : throw new NotPrimaryException();
        bool isPrimary = leases.IsPrimary;
        if (isPrimary)
        {
            Array.ForEach(ids, id => leases.Renew(id, out _));
        }

        HashSet<long>? revoked = await ConfirmAsync(mustApply: !isPrimary, cancellation).ConfigureAwait(false);
        return Array.ConvertAll(ids, id =>
            revoked?.Contains(id) != true && leases.Renew(id, out _) is { } ttl && !checkpoints.MustClear(id, ttl, term)
                ? ttl
                : RenewalBatch.Undecided);
    }

    public async Task<LeaseTimeToLiveResponse> LocalTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation)
    {
        if (!local.IsLeader)
        {
            throw new NotPrimaryException();
        }

        await reads.WaitBrieflyAsync(cancellation).ConfigureAwait(false);
        if (!leases.IsPrimary)
        {
            throw EtcdErrors.LeaderChanged;
        }

        if (leases.Find(id, withKeys) is not { } lease)
        {
            return Unknown(id);
        }

        var response = new LeaseTimeToLiveResponse { ID = id, TTL = lease.RemainingTtl, GrantedTTL = lease.GrantedTtl };
        response.Keys.Capacity = lease.Keys.Count;

        // The bytes of a leased key never change, so the response can share them.
        response.Keys.AddRange(lease.Keys.Select(key => UnsafeByteOperations.UnsafeWrap(key)));
        return response;
    }

    private static LeaseTimeToLiveResponse Unknown(long id) => new() { ID = id, TTL = -1 };

    /// <summary>
    /// Waits until a quorum confirms the leadership, because a former leader must not renew a lease that the new leader may have
    /// ended. Returns the leases whose revocation is committed but may not be applied yet; null if the applier has caught up.
    /// </summary>
    private async ValueTask<HashSet<long>?> ConfirmAsync(bool mustApply, CancellationToken cancellation)
    {
        try
        {
            if (!mustApply && _options.FastLeaseKeepAlive)
            {
                return await reads.FindRevokedLeasesAsync(cancellation).ConfigureAwait(false);
            }

            await reads.WaitBrieflyAsync(cancellation).ConfigureAwait(false);
            return null;
        }
        catch (EtcdException error) when (error.Kind != EtcdErrorKind.TimedOutWaitingForApply)
        {
            throw new NotPrimaryException();
        }
    }

    private async Task<long> RenewInBatchAsync(long id, IQueuedCall? call, CancellationToken cancellation)
    {
        long started = _time.GetTimestamp();
        return await _forwarder.RenewAsync(id, cancellation).ConfigureAwait(false) is not RenewalBatch.Undecided and long ttl
            ? ttl
            : await RenewSinglyAsync(id, call, started, cancellation).ConfigureAwait(false);
    }

    private Task<long> RenewSinglyAsync(long id, IQueuedCall? call, long started, CancellationToken cancellation) =>
        OnLeaderAsync(started,
            () => RenewLocalAsync(id, cancellation), (leader, limit) => PostRenewalAsync(leader, id, call, limit),
            body => LeaseKeepAliveResponse.Parser.ParseFrom(body) is var response && response.ID == id ? response.TTL : 0,
            cancellation);

    private async Task<byte[]?> PostRenewalAsync(ClusterMember leader, long id, IQueuedCall? call, CancellationToken cancellation)
    {
        await _connections.WaitAsync(call, cancellation).ConfigureAwait(false);
        try
        {
            byte[] request = new LeaseKeepAliveRequest { ID = id }.ToByteArray();
            return await local.Transport.PostLeaseAsync(leader, RenewPath, request, cancellation).ConfigureAwait(false);
        }
        finally
        {
            _connections.Release();
        }
    }

    /// <summary>
    /// Runs a call locally if this member is the leader, and otherwise forwards it to the leader. It retries while leaders
    /// change. The result is null or 0 if the leader responds to a forwarded call that the lease is unknown.
    /// </summary>
    private async Task<T?> OnLeaderAsync<T>(long started, Func<Task<T>> runHere,
        Func<ClusterMember, CancellationToken, Task<byte[]?>> post, Func<byte[], T> decode, CancellationToken cancellation)
    {
        TimeSpan left = _options.RequestTimeout;
        while (left > TimeSpan.Zero)
        {
            ClusterMember? leader = await _leader.WaitForLeaderAsync(started, cancellation).ConfigureAwait(false);
            CancellationToken nextLeader = local.NextLeader;
            left = _options.RequestTimeout - _time.GetElapsedTime(started);
            try
            {
                if (leader is null)
                {
                    return await runHere().ConfigureAwait(false);
                }

                if (local.LeaderId != leader.Id || left <= TimeSpan.Zero)
                {
                    continue;
                }

                // Give up when another leader is known, because a host that has fallen silent would keep the call waiting.
                using var limit = new CancellationTokenSource(left, _time);
                using var any =
                    CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellation, local.Ending, nextLeader);
                byte[]? body = await post(leader, any.Token).ConfigureAwait(false);
                return body is null ? default : decode(body);
            }
            catch (Exception error) when (leader is null
                ? error is NotPrimaryException or EtcdException { Kind: EtcdErrorKind.LeaderChanged }
                : error is HttpRequestException or IOException or EtcdException or OperationCanceledException)
            {
                cancellation.ThrowIfCancellationRequested();
                if (local.Ending.IsCancellationRequested)
                {
                    throw EtcdErrors.ServerStopped;
                }

                if (leader is null && _time.GetElapsedTime(started) >= _options.RequestTimeout)
                {
                    throw error as EtcdException ?? EtcdErrors.TimedOut;
                }
            }

            await _leader.PauseAsync(nextLeader, cancellation).ConfigureAwait(false);
        }

        throw EtcdErrors.TimedOut;
    }
}
