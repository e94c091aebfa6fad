using Quorate.Server.Membership;

namespace Quorate.Replication.Joining;

/// <summary>An answer to MemberList.</summary>
/// <param name="MemberId">The member that has answered.</param>
internal sealed record MemberListing(JoinEndpoint Endpoint, ulong ClusterId, ulong MemberId,
    IReadOnlyList<ClusterMember> Members)
{
    public ClusterMember? Sender => Members.FirstOrDefault(member => member.Id == MemberId);
}
