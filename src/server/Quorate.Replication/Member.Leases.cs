using Google.Protobuf;
using Grpc.Core;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Server.Membership;

namespace Quorate.Server.Replication;

/// <summary>Renews and reads leases on the leader; other members forward the requests to it (spec 02 §11, 04 §4.6).</summary>
public sealed partial class Member
{
    private const string RenewPath = "/leases";
    private const string LookUpPath = "/leases/internal";

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(50);

    public async Task<long> RenewLeaseAsync(long id, CancellationToken cancellation)
    {
        long started = _time.GetTimestamp();
        while (true)
        {
            if (await WaitForLeaderAsync(started, cancellation).ConfigureAwait(false) is not { } leader)
            {
                try
                {
                    return await RenewLocalLeaseAsync(id, cancellation).ConfigureAwait(false) ?? 0;
                }
                catch (NotPrimaryException error)
                {
                    throw new EtcdException(StatusCode.Unknown, error.Message);
                }
            }

            byte[] request = new LeaseKeepAliveRequest { ID = id }.ToByteArray();
            if (await AskLeaderAsync(leader, RenewPath, request, started, cancellation)
                .ConfigureAwait(false) is not { IsAnswered: true } answer)
            {
                continue;
            }

            return answer.Body is { } body && LeaseKeepAliveResponse.Parser.ParseFrom(body) is { } response && response.ID == id
                ? response.TTL : 0;
        }
    }

    public async Task<LeaseTimeToLiveResponse> LeaseTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation)
    {
        long started = _time.GetTimestamp();
        while (true)
        {
            if (await WaitForLeaderAsync(started, cancellation).ConfigureAwait(false) is not { } leader)
            {
                return await LocalLeaseTimeToLiveAsync(id, withKeys, cancellation).ConfigureAwait(false);
            }

            byte[] request = LeaseInternal.EncodeRequest(id, withKeys);
            if (await AskLeaderAsync(leader, LookUpPath, request, started, cancellation)
                .ConfigureAwait(false) is not { IsAnswered: true } answer)
            {
                continue;
            }

            return answer.Body is { } body ? LeaseInternal.DecodeResponse(body) : Unknown(id);
        }
    }

    public async Task<long?> RenewLocalLeaseAsync(long id, CancellationToken cancellation)
    {
        if (!IsLeader)
        {
            throw new NotPrimaryException();
        }

        try
        {
            // A former leader must not renew a lease that the new leader may have ended.
            await (IsPlanted(Bug.DeposedLeaderRenewsLeases) ? default : ReadBarrierAsync(s_applyLimit, cancellation))
                .ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind != EtcdErrorKind.TimedOutWaitingForApply)
        {
            throw new NotPrimaryException();
        }

        if (Leases.HasCheckpoint(id))
        {
            // Otherwise the next leader would end the lease after the remaining time that the checkpoint recorded earlier.
            await _tickTasks.ForgetCheckpointAsync(id).ConfigureAwait(false);
            if (Leases.HasCheckpoint(id))
            {
                throw new NotPrimaryException();
            }
        }

        long? ttl = Leases.Renew(id, out bool isExpired);
        while (ttl is null && isExpired && Leases.Exists(id))
        {
            // The lease has expired, and it is too late to renew it: answer when it is revoked.
            await _time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
            ttl = Leases.Renew(id, out isExpired);
        }

        return ttl;
    }

    public async Task<LeaseTimeToLiveResponse> LocalLeaseTimeToLiveAsync(long id, bool withKeys, CancellationToken cancellation)
    {
        if (!IsLeader)
        {
            throw new NotPrimaryException();
        }

        await ReadBarrierAsync(s_applyLimit, cancellation).ConfigureAwait(false);
        if (!Leases.IsPrimary)
        {
            throw EtcdErrors.LeaderChanged;
        }

        if (Leases.Find(id) is not { } lease)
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

    /// <summary>Waits until there is a leader, and returns it; null if it is this member.</summary>
    private async Task<ClusterMember?> WaitForLeaderAsync(long started, CancellationToken cancellation)
    {
        while (true)
        {
            if (IsLeader)
            {
                return null;
            }

            if (LeaderId is var leader && leader != 0 && Cluster.Members.TryGetValue(leader, out ClusterMember? member))
            {
                return member;
            }

            if (_ending.IsCancellationRequested)
            {
                throw EtcdErrors.ServerStopped;
            }

            if (_time.GetElapsedTime(started) >= Options.RequestTimeout)
            {
                throw EtcdErrors.NoLeader;
            }

            await _time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
        }
    }

    private async Task<(bool IsAnswered, byte[]? Body)> AskLeaderAsync(ClusterMember leader, string path, byte[] request,
        long started,
        CancellationToken cancellation)
    {
        TimeSpan left = Options.RequestTimeout - _time.GetElapsedTime(started);
        if (left <= TimeSpan.Zero)
        {
            throw EtcdErrors.TimedOut;
        }

        using var limit = new CancellationTokenSource(left, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellation, _ending.Token);
        try
        {
            return (true, await _transport.PostLeaseAsync(leader, path, request, either.Token).ConfigureAwait(false));
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested
            && error is HttpRequestException or IOException or EtcdException
            or OperationCanceledException)
        {
            if (_ending.IsCancellationRequested)
            {
                throw EtcdErrors.ServerStopped;
            }

            if (limit.IsCancellationRequested)
            {
                throw EtcdErrors.TimedOut;
            }
        }

        await _time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
        return (false, null);
    }
}
