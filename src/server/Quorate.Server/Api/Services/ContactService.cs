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
        ContactListResponse response = services.Member.Report;
        response.Header = services.Header(0);
        response.QuorateVersion = QuorateBuild.Current.Version;
        response.QuorateCommit = QuorateBuild.Current.Commit ?? "";
        IReadOnlyList<MemberObservation> members = services.Member.Verdict.Members;
        foreach (Contact contact in response.Contacts)
        {
            members.FirstOrDefault(member => member.Id == contact.MemberId)?.AddTo(contact);
        }

        return response;
    }
}
