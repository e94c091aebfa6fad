using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Proxy.Api;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Proxy.Leases;

/// <summary>
/// The lease service of the proxy. It sends the renewals of many clients to a member over a few streams.
/// </summary>
/// <param name="renewing">The client for the streams of renewals.</param>
internal sealed class LeaseProxy(Upstream upstream, EtcdClient renewing, RangeCache cache, RequireLeaderEnforcer leader,
    Supervisor supervisor) : Lease.LeaseBase
{
    /// <summary>
    /// The number of streams to members over which the renewals of clients with the same auth token are spread, by lease id. Go
    /// etcd processes the renewals of a stream one at a time, so several streams are faster.
    /// </summary>
    private const int Streams = 16;

    private readonly PipelinedStreamHandler _pipeline = new();

    /// <summary>
    /// The shared streams to members. Clients that require a leader have separate ones, because a member ends such a stream when
    /// it loses its leader, which must not affect the other clients.
    /// </summary>
    private readonly ConcurrentDictionary<(string Caller, bool RequiresLeader, long Stream), RenewalStream> _renewals = [];

    public override Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.LeaseGrantAsync(request, options));

    public override async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
    {
        try
        {
            return await CallAsync(context, (client, options) => client.LeaseRevokeAsync(request, options)).ConfigureAwait(false);
        }
        finally
        {
            // Even a failed call may have deleted the lease's keys. Only the members know which keys those are, so drop all
            // cached reads.
            cache.Clear();
        }
    }

    public override Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.LeaseTimeToLiveAsync(request, options), isRead: true);

    public override Task<LeaseLeasesResponse> LeaseLeases(LeaseLeasesRequest request, ServerCallContext context) =>
        CallAsync(context, (client, options) => client.LeaseLeasesAsync(request, options), isRead: true);

    public override Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context) =>
        leader.RunAsync(context, cancellation => RenewAsync(requestStream, responseStream, context, cancellation));

    private Task RenewAsync(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context, CancellationToken cancellation)
    {
        string caller = Upstream.CallerOf(context);
        Metadata headers = Upstream.HeadersOf(context);
        bool requiresLeader = RequireLeaderEnforcer.IsRequiredBy(headers);
        bool hasRenewed = false;
        return _pipeline.RunAsync(StartNextAsync,
            QueuedRenewalTtlCorrection.Updater(id => StreamOf(id).RenewAsync(id, cancellation)),
            responseStream, new CallMemory(upstream.AccountOf(context)), cancellation);

        async Task<Task<LeaseKeepAliveResponse>?> StartNextAsync(CancellationToken ending) =>
            await requestStream.MoveNext(ending).ConfigureAwait(false) ? RenewOneAsync(requestStream.Current.ID, ending) : null;

        async Task<LeaseKeepAliveResponse> RenewOneAsync(long id, CancellationToken ending)
        {
            try
            {
                LeaseKeepAliveResponse response = await StreamOf(id).RenewAsync(id, ending).ConfigureAwait(false);
                hasRenewed = true;
                return response;
            }
            catch (RpcException error) when (hasRenewed && ClusterConnection.NeedsLogin(error.Status.Detail, caller))
            {
                // Authentication was enabled, or the renewals have moved to a member that does not know the token.
                throw new RpcException(Upstream.OldToken);
            }
        }

        RenewalStream StreamOf(long id) => _renewals.GetOrAdd((caller, requiresLeader, (long)((ulong)id % Streams)),
            key => new RenewalStream(
                renewing, headers, supervisor, ended => _renewals.TryRemove(KeyValuePair.Create(key, ended))));
    }

    private Task<T> CallAsync<T>(ServerCallContext context, Func<Lease.LeaseClient, CallOptions, AsyncUnaryCall<T>> call,
        bool isRead = false) =>
        upstream.CallAsync(context, (calls, options) => call(new Lease.LeaseClient(calls), options), isRead);
}
