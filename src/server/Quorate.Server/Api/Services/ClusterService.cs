using Grpc.Core;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Replication.Membership;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Api.Services;

/// <summary>The Cluster service: membership (spec 03 §3). Its response headers contain no revision.</summary>
internal sealed class ClusterService(ServiceContext services) : Cluster.ClusterBase
{
    public override async Task<MemberAddResponse> MemberAdd(MemberAddRequest request, ServerCallContext context)
    {
        string[] urls = [.. request.PeerURLs.Select(EtcdUrl.Normalize).Order(StringComparer.Ordinal)];
        if (urls.Length == 0 || urls.Any(url => EtcdUrl.GetValidationError(url) is not null))
        {
            throw EtcdErrors.MemberUrlsInvalid;
        }

        ClusterMember added = await services.Member.AddMemberAsync(urls, request.IsLearner, context.CancellationToken)
            .ConfigureAwait(false);
        var response = new MemberAddResponse { Header = services.Header(0), Member = Message(added) };
        response.Members.AddRange(All());
        return response;
    }

    public override async Task<MemberRemoveResponse> MemberRemove(MemberRemoveRequest request, ServerCallContext context)
    {
        (context as ClientCall)?.AwaitsOtherCalls = request.ID == services.Member.Id;
        await services.Member.RemoveMemberAsync(request.ID, CallMetadata.TimeLeft(context) / 3, context.CancellationToken)
            .ConfigureAwait(false);
        var response = new MemberRemoveResponse { Header = services.Header(0) };

        // A member that has learned of its own removal from its peers has not applied it, and still lists itself.
        response.Members.AddRange(All().Where(member => member.ID != request.ID));
        return response;
    }

    public override async Task<MemberUpdateResponse> MemberUpdate(MemberUpdateRequest request, ServerCallContext context)
    {
        if (services.Member.Cluster.Members.ContainsKey(request.ID)
            && (request.PeerURLs.Count == 0 || request.PeerURLs.Any(url => EtcdUrl.GetValidationError(url) is not null)))
        {
            // A malformed URL in the log would stop each of etcd's members that has this member as a peer (spec 03 §3.4).
            throw EtcdErrors.MemberUrlsInvalid;
        }

        await services.Member.UpdateMemberAsync(request.ID, [.. request.PeerURLs], context.CancellationToken)
            .ConfigureAwait(false);
        var response = new MemberUpdateResponse { Header = services.Header(0) };
        response.Members.AddRange(All());
        return response;
    }

    public override async Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context)
    {
        if (request.Linearizable)
        {
            await services.Reads.BarrierAsync(context.CancellationToken).ConfigureAwait(false);
        }

        var response = new MemberListResponse { Header = services.Header(0) };
        response.Members.AddRange(All());
        return response;
    }

    public override async Task<MemberPromoteResponse> MemberPromote(MemberPromoteRequest request, ServerCallContext context)
    {
        string? token = CallMetadata.TokenOf(context);
        AuthInfo? certified = token is null ? await services.Identity.IdentifyAsync(context).ConfigureAwait(false) : null;
        await services.Member.PromoteMemberAsync(request.ID, new(token, certified?.Username), context.CancellationToken)
            .ConfigureAwait(false);
        var response = new MemberPromoteResponse { Header = services.Header(0) };
        response.Members.AddRange(All());
        return response;
    }

    private IEnumerable<Member> All() => services.Member.Cluster.Sorted.Select(Message);

    private static Member Message(ClusterMember member)
    {
        var message = new Member { ID = member.Id, Name = member.Name, IsLearner = member.IsLearner };
        message.PeerURLs.AddRange(member.PeerUrls);
        message.ClientURLs.AddRange(member.ClientUrls);
        return message;
    }
}
