using Grpc.Core;
using Quorate.Protocol.Verdicts;

namespace Quorate.Server.Api.Services;

/// <summary>Tells clients which peers this member hears from. A client alone cannot tell a dead member from a firewall.</summary>
internal sealed class ContactService(ServiceContext services) : Contacts.ContactsBase
{
    public override async Task<ContactListResponse> ContactList(ContactListRequest request, ServerCallContext context)
    {
        services.CheckCall(context, learnerMay: true);
        await services.CheckCallerAsync(context).ConfigureAwait(false);
        IReadOnlyList<MemberObservation> members = services.Member.Verdict.Members;
        var response = new ContactListResponse
        {
            Header = services.Header(0),
            QuorateVersion = QuorateBuild.Current.Version,
            QuorateCommit = QuorateBuild.Current.Commit ?? "",
            NeedsCompaction = members.Any(each => each.NeedsCompaction),
            IsDiskLow = members.Any(each => each.IsDiskLow),
            Findings = { members.SelectMany(each => each.Findings).Select(each => each.ToFinding()) },
        };
        foreach (MemberObservation peer in members.Where(each => each.Id != services.Member.Id))
        {
            response.Contacts.Add(new Contact
            {
                MemberId = peer.Id,
                IsConnected = peer.IsUp,
                SilenceMs = (long?)peer.LastContact?.TotalMilliseconds ?? -1,
            });
        }

        return response;
    }
}
