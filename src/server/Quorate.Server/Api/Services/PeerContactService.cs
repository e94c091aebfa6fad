using Grpc.Core;
using Quorate.Auth;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Verdicts;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Tenants;

namespace Quorate.Server.Api.Services;

/// <summary>
/// The gRPC service that tells clients which peers this member hears from, because a client alone cannot tell a dead member from
/// a firewall. It also receives the offers of spares (standby processes that can replace a voter), and requests to drain a host,
/// which announce that it is to leave the cluster.
/// </summary>
internal sealed class PeerContactService(ServiceContext services) : Contacts.ContactsBase
{
    private const int MaxSpareBytes = 4096;

    public override async Task<ContactListResponse> ContactList(ContactListRequest request, ServerCallContext context)
    {
        // Without authentication, a stale token must not make the status wait for a quorum.
        AuthInfo? caller =
            services.Identity.MustCheck(context) ? await services.Identity.IdentifyAsync(context).ConfigureAwait(false) : null;
        ContactListResponse response = services.Member.Report;
        response.Header = services.Header(0);
        response.QuorateVersion = QuorateBuildInfo.Current.Version;
        response.QuorateCommit = QuorateBuildInfo.Current.Commit ?? "";
        IReadOnlyList<MemberObservation> members = services.Member.Verdict.Members;
        foreach (Contact contact in response.Contacts)
        {
            members.FirstOrDefault(member => member.Id == contact.MemberId)?.AddTo(contact);
        }

        LimitConcerns.HideFrom(caller?.Username, response, services.Limits);
        return response;
    }

    public override async Task<SpareOfferResponse> SpareOffer(SpareOfferRequest request, ServerCallContext context)
    {
        if (request.Spare is not { PeerUrls.Count: > 0, ReplaceDeadAfterMs: <= int.MaxValue * 1000L } spare
            || spare.CalculateSize() > MaxSpareBytes || spare.PeerUrls.Any(url => EtcdUrl.GetValidationError(url) is not null))
        {
            throw new EtcdException(StatusCode.InvalidArgument, "etcdserver: the description of the spare is invalid");
        }

        return request.ClusterId != services.Member.ClusterId ? throw EtcdErrors.ClusterIdMismatch
            : await services.Member.OfferSpareAsync(request).ConfigureAwait(false);
    }

    public override async Task<DrainResponse> Drain(DrainRequest request, ServerCallContext context)
    {
        if (request.Name.Length is 0 or > MaxSpareBytes)
        {
            throw new EtcdException(StatusCode.InvalidArgument, "etcdserver: the name of the host is invalid");
        }

        return request.ClusterId != services.Member.ClusterId ? throw EtcdErrors.ClusterIdMismatch
            : await services.Member.DrainAsync(request).ConfigureAwait(false);
    }
}
