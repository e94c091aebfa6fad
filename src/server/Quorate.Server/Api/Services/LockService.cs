using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Locks;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Services;

/// <summary>The Lock service (spec 03 §7.7). All its errors have the code Unknown.</summary>
internal sealed class LockService(ServiceContext services) : Protocol.Locks.Lock.LockBase
{
    private readonly LockQueue _queue = new(services);

    public override async Task<LockResponse> Lock(LockRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        ByteString prefix = LockQueue.PrefixOf(request.Name);
        return await _queue.WithLeaseAsync(request.Lease, prefix, (lease, caller) => LockAsync(prefix, lease, caller, context),
            context).ConfigureAwait(false);
    }

    public override async Task<UnlockResponse> Unlock(UnlockRequest request, ServerCallContext context)
    {
        services.CheckCall(context);
        AuthInfo? caller = await services.CallerAsync(context).ConfigureAwait(false);
        var delete = new DeleteRangeRequest { Key = request.Key };
        RequestValidation.Check(delete);
        var proposal = new InternalRaftRequest { DeleteRange = delete };
        DeleteRangeResponse response =
            await services.ProposeAsync<DeleteRangeResponse>(proposal, caller, context).ConfigureAwait(false);
        return new UnlockResponse { Header = services.Fill(response.Header) };
    }

    private async Task<LockResponse> LockAsync(ByteString prefix, long lease, AuthInfo? caller, ServerCallContext context)
    {
        ByteString key = LockQueue.KeyOf(prefix, lease);
        var txn = new TxnRequest();
        txn.Compare.Add(new Compare { Key = key, Target = Compare.Types.CompareTarget.Create, CreateRevision = 0 });
        txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = key, Lease = lease } });
        txn.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        TxnResponse entered = await services
            .ProposeAsync<TxnResponse>(new InternalRaftRequest { Txn = txn }, caller, context)
            .ConfigureAwait(false);
        long revision = entered.Succeeded ? entered.Header.Revision
            : entered.Responses[0].ResponseRange.Kvs[0].CreateRevision;
        try
        {
            if (await _queue.WaitAsync(prefix, revision, context).ConfigureAwait(false))
            {
                // A lagging member may have seen the holder leave, but not yet the end of the caller's lease.
                await services.ReadBarrierAsync(context.CancellationToken).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is OperationCanceledException or EtcdException { Code: StatusCode.ResourceExhausted })
        {
            await _queue.LeaveAsync(key).ConfigureAwait(false);
            throw;
        }

        if ((await _queue.RangeAsync(context, new RangeRequest { Key = key }).ConfigureAwait(false)).Kvs.Count == 0)
        {
            throw EtcdErrors.SessionExpired;
        }

        return new LockResponse { Header = services.Fill(entered.Header), Key = key };
    }
}
