using Grpc.Core;
using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;
using Quorate.Protocol;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Services;

/// <summary>The Lease service (spec 02 §11).</summary>
internal sealed class LeaseService(ServiceContext services) : Lease.LeaseBase
{
    private const long GrantCost = 64;
    private const int KeysInStep = 256;

    /// <summary>The bytes of the object for one key in a response, and of the references to it.</summary>
    private const long KeyOverhead = 48;

    /// <summary>The bytes to list one lease: 16 to sort it, 8 for its id, and up to 13 for its encoding, rounded up.</summary>
    private const long ListedLeaseSize = 40;

    private readonly PipelinedStreamHandler _renewals = new();

    public override async Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context)
    {
        services.Proposals.CheckQuota(GrantCost);
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        request = request.Clone();
        while (request.ID == 0)
        {
            request.ID = (long)(services.Member.NextRequestId() & long.MaxValue);
        }

        LeaseGrantResponse response = await services.Proposals
            .ProposeAsync<LeaseGrantResponse>(new InternalRaftRequest { LeaseGrant = request }, caller, context)
            .ConfigureAwait(false);
        services.Fill(response.Header);
        return response;
    }

    public override async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        if (caller is not null && services.Member.Auth.View.HasRootRole(caller.Username))
        {
            // etcd before 3.4.27 and 3.5.10 refuses an outdated auth revision even from root, but later versions do not. Put the
            // current one into the entry, so that members of all versions apply it alike.
            caller = caller with { Revision = services.Member.Auth.Revision };
        }

        var proposal = new InternalRaftRequest { LeaseRevoke = request };
        LeaseRevokeResponse response =
            await services.Proposals.ProposeAsync<LeaseRevokeResponse>(proposal, caller, context).ConfigureAwait(false);
        services.Fill(response.Header);
        return response;
    }

    public override Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream, ServerCallContext context)
    {
        return _renewals.RunAsync(cancellation => StartRenewalAsync(requestStream, context, cancellation),
            QueuedRenewalTtlCorrection.Updater(id => RenewAsync(new() { ID = id }, context, context.CancellationToken)),
            responseStream,
            (context as ClientCall)?.Memory ?? new CallMemory(services.AccountOf(context)), context.CancellationToken);
    }

    public override async Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        if (request.Keys)
        {
            await AdmitKeysAsync(context, request.ID).ConfigureAwait(false);
        }

        LeaseTimeToLiveResponse response = await services.Member
            .LeaseTimeToLiveAsync(request.ID, request.Keys, context.CancellationToken)
            .ConfigureAwait(false);
        if (request.Keys)
        {
            services.Member.Auth.CheckKeys(caller, response.Keys.Select(key => key.ToByteArray()), writes: false);
        }

        response.Header = services.Header();
        return response;
    }

    /// <summary>Handles the method LeaseLeases.</summary>
    public async Task<LeaseList> ListAsync(LeaseLeasesRequest _, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        await AdmitAsync(context, ListedLeaseSize * services.Member.Leases.Count).ConfigureAwait(false);
        ResponseHeader header = services.Header();
        Job job = services.AccountOf(context).StartJob();
        await job.TurnAsync();
        context.CancellationToken.ThrowIfCancellationRequested();
        IReadOnlyList<long> ids = services.Member.Leases.List();
        foreach (long id in ids)
        {
            if (!job.IsCompleted)
            {
                // The turn has ended. Report progress, or the ticket would count as stalled and let another list in.
                await job.TurnAsync();
                context.CancellationToken.ThrowIfCancellationRequested();
                (context as ClientCall)?.Memory.TouchTicket();
            }

            if (services.Member.Auth.IsRestricted(caller))
            {
                services.Member.Auth.CheckKeys(caller, KeysToCheck(caller, id, writes: false), writes: false);
            }
        }

        return new LeaseList(header, ids);
    }

    /// <summary>
    /// Waits for room for a response that grows with the data. The bytes are not charged: they may exceed the budget of a full
    /// member, whose operator needs these lists. Calls that exceed it are admitted one at a time.
    /// </summary>
    private static Task AdmitAsync(ServerCallContext context, long bytes) =>
        (context as ClientCall)?.AdmitUntilEncodedAsync(bytes) ?? Task.CompletedTask;

    /// <summary>Waits until a call may list the keys of a lease. Throws if the list does not fit into the free heap.</summary>
    private async Task AdmitKeysAsync(ServerCallContext context, long lease)
    {
        // A follower also buffers the leader's response, and parses each key into an array of its own.
        (long overhead, long copies) = services.Member.Leases.IsPrimary ? (KeyOverhead, 1) : (2 * KeyOverhead, 3);
        (int count, long length) = services.Member.Leases.MeasureKeys(lease);
        long bytes = (overhead * count) + (copies * length);
        await AdmitAsync(context, bytes).ConfigureAwait(false);
        await services.AccountOf(context).StartJob().TurnAsync();
        HeapPlan heap = services.Member.Options.Heap;
        long free = heap.RoomFor(HeapConsumer.Calls) - heap.SizeOf(HeapConsumer.Calls);
        if (bytes > Math.Max(free, services.Member.Options.MaxRequestBytes))
        {
            throw MemoryBudgetError.Error();
        }
    }

    /// <summary>
    /// Checks that a caller may write all keys of a lease. If there are many, it checks them in batches, each in a turn of the
    /// fair scheduler.
    /// </summary>
    private async ValueTask CheckKeysAsync(ServerCallContext context, AuthInfo? caller, long lease)
    {
        if (!services.Member.Auth.IsRestricted(caller))
        {
            return;
        }

        byte[][] all = KeysToCheck(caller, lease, writes: true);
        if (all.Length <= KeysInStep)
        {
            services.Member.Auth.CheckKeys(caller, all, writes: true);
            return;
        }

        Job job = services.AccountOf(context).StartJob();
        foreach (byte[][] keys in all.Chunk(KeysInStep))
        {
            await job.TurnAsync();
            services.Member.Auth.CheckKeys(caller, keys, writes: true);
        }
    }

    private byte[][] KeysToCheck(AuthInfo? caller, long lease, bool writes) =>
        services.Member.Auth.View.KeysToCheck(caller?.Username, services.Member.Leases, lease, writes);

    private async Task<Task<LeaseKeepAliveResponse>?> StartRenewalAsync(IAsyncStreamReader<LeaseKeepAliveRequest> requests,
        ServerCallContext context, CancellationToken cancellation)
    {
        try
        {
            if (!await requests.MoveNext(cancellation).ConfigureAwait(false))
            {
                return null;
            }
        }
        catch (RpcException)
        {
            services.Member.Options.Metrics.CountStreamFailure("lease-keepalive", "receive");
            throw;
        }

        if (services.Identity.MustCheck(context))
        {
            AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
            services.Member.Auth.CheckCaller(caller);
            await CheckKeysAsync(context, caller, requests.Current.ID).ConfigureAwait(false);
        }

        return RenewAsync(requests.Current, context, cancellation);
    }

    private async Task<LeaseKeepAliveResponse> RenewAsync(LeaseKeepAliveRequest request, ServerCallContext context,
        CancellationToken cancellation)
    {
        using System.Diagnostics.Activity? span = RequestSpans.Begin(request);
        ResponseHeader header = services.Header();
        long ttl = await services.Member.RenewLeaseAsync(request.ID, context as IQueuedCall, cancellation).ConfigureAwait(false);
        if (ttl > 0 && services.Member.IsLeader)
        {
            services.Member.Options.Metrics.LeasesRenewed.Add();
        }

        return new LeaseKeepAliveResponse { Header = header, ID = request.ID, TTL = ttl };
    }
}
