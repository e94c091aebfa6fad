using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.KeyValues;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Locking;

namespace Quorate.Server.Api.Services;

/// <summary>The Election service (spec 03 §7.8).</summary>
internal sealed class ElectionService(ServiceContext services, ContenderTable contenders) : Election.ElectionBase
{
    private readonly WatchPermissions _permissions = new(services.Member.Auth, services.Accounts.Supervisor);

    public override async Task<CampaignResponse> Campaign(CampaignRequest request, ServerCallContext context)
    {
        var contender = new Contender(services, contenders, request.Name, request.Lease, context) { Value = request.Value };
        (LockKeyWrite entry, _) = await contender.AcquireAsync().ConfigureAwait(false);
        return new CampaignResponse
        {
            Header = services.Header(entry.Revision),
            Leader = new LeaderKey { Name = request.Name, Key = contender.Key, Rev = entry.Created, Lease = contender.Lease },
        };
    }

    public override async Task<ProclaimResponse> Proclaim(ProclaimRequest request, ServerCallContext context)
    {
        LeaderKey leader = request.Leader ?? throw NoLeaderField();
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        var put = new PutRequest { Key = leader.Key, Value = request.Value, Lease = leader.Lease };
        RequestValidation.Check(put);
        TxnResponse response = await IfLeaderAsync(leader, new() { RequestPut = put }, caller, context).ConfigureAwait(false);
        return response.Succeeded
            ? new ProclaimResponse { Header = services.Fill(response.Header) }
            : throw new RpcException(new Status(StatusCode.Unknown, "election: not leader"));
    }

    public override async Task<LeaderResponse> Leader(LeaderRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        var queue = new LockQueue(services, request.Name, context);
        services.Member.Auth.CheckRange(caller, queue.Prefix, queue.End);
        await services.Reads.BarrierAsync(context.CancellationToken).ConfigureAwait(false);
        (KeyValue? leader, long revision) = await queue.ReadHolderAsync(LockQueue.Current).ConfigureAwait(false);
        return new LeaderResponse
        {
            Header = services.Header(revision),
            Kv = leader ?? throw new RpcException(new Status(StatusCode.Unknown, "election: no leader"))
        };
    }

    public override Task Observe(LeaderRequest request, IServerStreamWriter<LeaderResponse> responseStream,
        ServerCallContext context)
    {
        var queue = new LockQueue(services, request.Name, context);
        return new ElectionObserver(services, _permissions, queue, responseStream, context).RunAsync();
    }

    public override async Task<ResignResponse> Resign(ResignRequest request, ServerCallContext context)
    {
        LeaderKey leader = request.Leader ?? throw NoLeaderField();
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = leader.Key } };
        RequestValidation.Check(delete.RequestDeleteRange);
        TxnResponse response = await IfLeaderAsync(leader, delete, caller, context).ConfigureAwait(false);
        return new ResignResponse { Header = services.Fill(response.Header) };
    }

    /// <summary>
    /// Runs an operation in a transaction, on the condition that the leader's key still has the creation revision from its
    /// campaign. So the operation has no effect once the caller has lost the leadership.
    /// </summary>
    private ValueTask<TxnResponse> IfLeaderAsync(LeaderKey leader, RequestOp operation, AuthInfo? caller, ServerCallContext call)
    {
        var exists = new Compare { Key = leader.Key, Target = Compare.Types.CompareTarget.Create, CreateRevision = leader.Rev };
        var txn = new TxnRequest { Compare = { exists }, Success = { operation } };
        return services.Proposals.ProposeAsync<TxnResponse>(new InternalRaftRequest { Txn = txn }, caller, call);
    }

    private static RpcException NoLeaderField() => new(new Status(StatusCode.Unknown, "\"leader\" field must be provided"));
}
