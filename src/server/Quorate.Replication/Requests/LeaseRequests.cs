using Google.Protobuf;
using Grpc.Core;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Requests;

/// <summary>Renews and reads leases on the leader; other members forward the requests to it (spec 02 §11, 04 §4.6).</summary>
internal sealed class LeaseRequests(MemberContext local, Lessor leases, Proposer proposer, ReadBarrier reads)
{
    private const string RenewPath = "/leases";
    private const string LookUpPath = "/leases/internal";

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(50);

    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly LeaderLocator _leader = new(local);

    public async Task<long> RenewAsync(long id, CancellationToken cancellation)
    {
        long started = _time.GetTimestamp();
        while (true)
        {
            if (await _leader.WaitForLeaderAsync(started, cancellation).ConfigureAwait(false) is not { } leader)
            {
                CancellationToken nextLeader = local.NextLeader;
                try
                {
                    return await RenewLocalAsync(id, cancellation).ConfigureAwait(false) ?? 0;
                }
                catch (NotPrimaryException) when (MayRepeat(started))
                {
                    await _leader.PauseAsync(nextLeader, cancellation).ConfigureAwait(false);
                    continue;
                }
                catch (NotPrimaryException error)
                {
                    throw new EtcdException(StatusCode.Unknown, error.Message);
                }
            }

            byte[] request = new LeaseKeepAliveRequest { ID = id }.ToByteArray();
            if (await AskLeaderAsync(leader, RenewPath, request, started, cancellation).ConfigureAwait(false)
                is not { IsAnswered: true } answer)
            {
                continue;
            }

            return answer.Body is { } body && LeaseKeepAliveResponse.Parser.ParseFrom(body) is { } response && response.ID == id
                ? response.TTL : 0;
        }
    }

    public async Task<LeaseTimeToLiveResponse> TimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation)
    {
        long started = _time.GetTimestamp();
        while (true)
        {
            if (await _leader.WaitForLeaderAsync(started, cancellation).ConfigureAwait(false) is not { } leader)
            {
                CancellationToken nextLeader = local.NextLeader;
                try
                {
                    return await LocalTimeToLiveAsync(id, withKeys, cancellation).ConfigureAwait(false);
                }
                catch (Exception error) when (MayRepeat(started)
                    && error is NotPrimaryException or EtcdException { Kind: EtcdErrorKind.LeaderChanged })
                {
                    await _leader.PauseAsync(nextLeader, cancellation).ConfigureAwait(false);
                    continue;
                }
            }

            byte[] request = LeaseInternal.EncodeRequest(id, withKeys);
            if (await AskLeaderAsync(leader, LookUpPath, request, started, cancellation).ConfigureAwait(false)
                is not { IsAnswered: true } answer)
            {
                continue;
            }

            return answer.Body is { } body ? LeaseInternal.DecodeResponse(body) : Unknown(id);
        }
    }

    public async Task<long?> RenewLocalAsync(long id, CancellationToken cancellation)
    {
        if (!local.IsLeader)
        {
            throw new NotPrimaryException();
        }

        try
        {
            // A former leader must not renew a lease that the new leader may have ended.
            await (IsPlanted(Bug.DeposedLeaderRenewsLeases) ? default : reads.WaitBrieflyAsync(cancellation))
                .ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind != EtcdErrorKind.TimedOutWaitingForApply)
        {
            throw new NotPrimaryException();
        }

        if (leases.HasCheckpoint(id))
        {
            // Otherwise the next leader would end the lease after the remaining time that the checkpoint recorded earlier.
            await ForgetCheckpointAsync(id).ConfigureAwait(false);
            if (leases.HasCheckpoint(id))
            {
                throw new NotPrimaryException();
            }
        }

        long? ttl = leases.Renew(id, out bool isExpired);
        while (ttl is null && isExpired && leases.Exists(id))
        {
            // The lease has expired, and it is too late to renew it: answer when it is revoked.
            await _time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
            ttl = leases.Renew(id, out isExpired);
        }

        return ttl;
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

        if (leases.Find(id) is not { } lease)
        {
            return Unknown(id);
        }

        var response = new LeaseTimeToLiveResponse { ID = id, TTL = lease.RemainingTtl, GrantedTTL = lease.GrantedTtl };
        if (withKeys)
        {
            response.Keys.AddRange(lease.Keys.Select(key => ByteString.CopyFrom(key)));
        }

        return response;
    }

    private static LeaseTimeToLiveResponse Unknown(long id) => new() { ID = id, TTL = -1 };

    /// <summary>Whether a call may be repeated that found this member deposed, or not yet in charge of the leases.</summary>
    private bool MayRepeat(long started) =>
        _time.GetElapsedTime(started) < _options.RequestTimeout && !local.Ending.IsCancellationRequested;

    /// <summary>Deletes the stored remaining time of a lease, before the lease is renewed.</summary>
    private Task ForgetCheckpointAsync(long lease)
    {
        var request = new LeaseCheckpointRequest();
        request.Checkpoints.Add(new LeaseCheckpoint { ID = lease });
        return proposer.TryProposeAsync(new InternalRaftRequest { LeaseCheckpoint = request });
    }

    /// <summary>Gives up when another leader is known, because a host that has fallen silent would keep it waiting.</summary>
    private async Task<(bool IsAnswered, byte[]? Body)> AskLeaderAsync(ClusterMember leader, string path, byte[] request,
        long started, CancellationToken cancellation)
    {
        TimeSpan left = _options.RequestTimeout - _time.GetElapsedTime(started);
        if (left <= TimeSpan.Zero)
        {
            throw EtcdErrors.TimedOut;
        }

        CancellationToken nextLeader = local.NextLeader;
        if (local.LeaderId != leader.Id)
        {
            return (false, null);
        }

        using var limit = new CancellationTokenSource(left, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellation, local.Ending, nextLeader);
        try
        {
            return (true, await local.Transport.PostLeaseAsync(leader, path, request, either.Token).ConfigureAwait(false));
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested
            && error is HttpRequestException or IOException or EtcdException or OperationCanceledException)
        {
            if (local.Ending.IsCancellationRequested)
            {
                throw EtcdErrors.ServerStopped;
            }

            if (limit.IsCancellationRequested)
            {
                throw EtcdErrors.TimedOut;
            }
        }

        await _leader.PauseAsync(nextLeader, cancellation).ConfigureAwait(false);
        return (false, null);
    }
}
