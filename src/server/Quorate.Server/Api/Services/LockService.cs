using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Locks;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Locking;

namespace Quorate.Server.Api.Services;

/// <summary>The Lock service (spec 03 §7.7).</summary>
internal sealed class LockService(ServiceContext services, ContenderTable contenders) : Protocol.Locks.Lock.LockBase
{
    public override async Task<LockResponse> Lock(LockRequest request, ServerCallContext context)
    {
        var contender = new Contender(services, contenders, request.Name, request.Lease, context);
        (_, long heldAt) = await contender.AcquireAsync().ConfigureAwait(false);
        return new LockResponse { Header = services.Header(heldAt), Key = contender.Key };
    }

    public override async Task<UnlockResponse> Unlock(UnlockRequest request, ServerCallContext context)
    {
        AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
        var delete = new DeleteRangeRequest { Key = request.Key };
        RequestValidation.Check(delete);
        var proposal = new InternalRaftRequest { DeleteRange = delete };
        DeleteRangeResponse response =
            await services.Proposals.ProposeAsync<DeleteRangeResponse>(proposal, caller, context).ConfigureAwait(false);
        return new UnlockResponse { Header = services.Fill(response.Header) };
    }
}
