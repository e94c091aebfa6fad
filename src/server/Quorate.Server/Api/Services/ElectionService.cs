using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.KeyValues;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Services;

/// <summary>The Election service (spec 03 §7.8). All its errors have the code Unknown.</summary>
internal sealed class ElectionService(ServiceContext services) : Election.ElectionBase
{
    private readonly LockQueue _queue = new(services);
    private readonly WatchPermissions _permissions = new(services.Member.Auth, services.Accounts.Supervisor);

    public override async Task<CampaignResponse> Campaign(CampaignRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        ByteString prefix = LockQueue.PrefixOf(request.Name);
        return await _queue.WithLeaseAsync(request.Lease, prefix,
            (lease, caller) => CampaignAsync(request, prefix, lease, caller, context), context).ConfigureAwait(false);
    }

    public override async Task<ProclaimResponse> Proclaim(ProclaimRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        LeaderKey leader = request.Leader ?? throw NoLeaderField();
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        var put = new PutRequest { Key = leader.Key, Value = request.Value, Lease = leader.Lease };
        RequestValidation.Check(put);
        return new ProclaimResponse { Header = await PutAsync(put, leader.Rev, caller, context).ConfigureAwait(false) };
    }

    public override async Task<LeaderResponse> Leader(LeaderRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        ByteString prefix = LockQueue.PrefixOf(request.Name);
        CheckRead(caller, prefix);
        await services.ReadBarrierAsync(context.CancellationToken).ConfigureAwait(false);
        (KeyValue? owner, ResponseHeader header) = await _queue.OwnerAsync(prefix, context).ConfigureAwait(false);
        return new LeaderResponse
        {
            Header = header,
            Kv = owner ?? throw new RpcException(new Status(StatusCode.Unknown, "election: no leader"))
        };
    }

    public override async Task Observe(LeaderRequest request, IServerStreamWriter<LeaderResponse> responseStream,
        ServerCallContext context)
    {
        services.CheckCall(context);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        ByteString prefix = LockQueue.PrefixOf(request.Name);
        AuthView view = services.Member.Auth.View;
        CheckRead(caller, prefix);
        await services.ReadBarrierAsync(context.CancellationToken).ConfigureAwait(false);
        (KeyValue? owner, ResponseHeader header) = await _queue.OwnerAsync(prefix, context).ConfigureAwait(false);
        ByteString? sentKey = null;
        long sentRevision = 0;
        using WatchStream stream = _queue.Watch(new WatchCreateRequest
        {
            Key = prefix,
            RangeEnd = ByteString.CopyFrom(Mvcc.KeyRange.EndOfPrefix(prefix.Span)),
            StartRevision = header.Revision + 1,
        }, context, caller?.Username);
        _permissions.Add(stream, services.CertifiedNameOf(context), checksRanges: false);
        try
        {
            _permissions.SetCaller(stream, caller?.Username, view);
            _permissions.Review(stream, view);
            while (true)
            {
                if (owner is not null && (owner.Key != sentKey || owner.ModRevision != sentRevision))
                {
                    // The caller may have lost the permission since the last response. The token's age does not matter here.
                    CheckRead(caller is null ? null : caller with { Revision = services.Member.Auth.Revision }, prefix);
                    sentKey = owner.Key;
                    sentRevision = owner.ModRevision;
                    await responseStream.WriteAsync(new LeaderResponse { Header = header, Kv = owner },
                        context.CancellationToken).ConfigureAwait(false);
                }

                if (await _queue.NextAsync(stream, context).ConfigureAwait(false) is null)
                {
                    return;
                }

                (owner, header) = await _queue.OwnerAsync(prefix, context).ConfigureAwait(false);
            }
        }
        finally
        {
            _permissions.Forget(stream);
        }
    }

    public override async Task<ResignResponse> Resign(ResignRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        LeaderKey leader = request.Leader ?? throw NoLeaderField();
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        var txn = new TxnRequest();
        txn.Compare.Add(new Compare
        {
            Key = leader.Key,
            Target = Compare.Types.CompareTarget.Create,
            CreateRevision = leader.Rev
        });
        txn.Success.Add(new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = leader.Key } });
        RequestValidation.Check(txn, services.Options.MaxTxnOperations);
        TxnResponse response = await services
            .ProposeAsync<TxnResponse>(new InternalRaftRequest { Txn = txn }, caller, context)
            .ConfigureAwait(false);
        return new ResignResponse { Header = services.Fill(response.Header) };
    }

    private async Task<CampaignResponse> CampaignAsync(CampaignRequest request, ByteString prefix, long lease, AuthInfo? caller,
        ServerCallContext context)
    {
        ByteString key = LockQueue.KeyOf(prefix, lease);
        var put = new PutRequest { Key = key, Value = request.Value, Lease = lease };
        var txn = new TxnRequest();
        txn.Compare.Add(new Compare { Key = key, Target = Compare.Types.CompareTarget.Create, CreateRevision = 0 });
        txn.Success.Add(new RequestOp { RequestPut = put });
        txn.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        TxnResponse entered = await services
            .ProposeAsync<TxnResponse>(new InternalRaftRequest { Txn = txn }, caller, context)
            .ConfigureAwait(false);
        long revision = entered.Header.Revision;
        if (!entered.Succeeded)
        {
            KeyValue own = entered.Responses[0].ResponseRange.Kvs[0];
            revision = own.CreateRevision;
            if (own.Value != request.Value)
            {
                await PutAsync(put, revision, caller, context).ConfigureAwait(false);
            }
        }

        try
        {
            await _queue.WaitAsync(prefix, revision, context).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or EtcdException { Code: StatusCode.ResourceExhausted })
        {
            await _queue.LeaveAsync(key).ConfigureAwait(false);
            throw;
        }

        return new CampaignResponse
        {
            Header = services.Fill(entered.Header),
            Leader = new LeaderKey { Name = request.Name, Key = key, Rev = revision, Lease = lease },
        };
    }

    private async Task<ResponseHeader> PutAsync(PutRequest put, long revision, AuthInfo? caller, ServerCallContext context)
    {
        var txn = new TxnRequest();
        txn.Compare.Add(new Compare { Key = put.Key, Target = Compare.Types.CompareTarget.Create, CreateRevision = revision });
        txn.Success.Add(new RequestOp { RequestPut = put });
        TxnResponse response = await services
            .ProposeAsync<TxnResponse>(new InternalRaftRequest { Txn = txn }, caller, context)
            .ConfigureAwait(false);
        return response.Succeeded
            ? services.Fill(response.Header)
            : throw new RpcException(new Status(StatusCode.Unknown, "election: not leader"));
    }

    private void CheckRead(AuthInfo? caller, ByteString prefix) =>
        services.Member.Auth.CheckRange(caller, prefix, ByteString.CopyFrom(Mvcc.KeyRange.EndOfPrefix(prefix.Span)));

    private static RpcException NoLeaderField() => new(new Status(StatusCode.Unknown, "\"leader\" field must be provided"));
}
