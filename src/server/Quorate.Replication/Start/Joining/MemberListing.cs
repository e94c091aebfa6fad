using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Start.Joining;

/// <summary>An answer to MemberList.</summary>
/// <param name="MemberId">The member that has answered.</param>
internal sealed record MemberListing(JoinEndpoint Endpoint, ulong ClusterId, ulong MemberId,
    IReadOnlyList<ClusterMember> Members)
{
    /// <summary>
    /// For a result of <see cref="ClusterFinder.ListAsync"/>, the answers of all members that have just responded at a client
    /// port. They show at which endpoint each of them can be called.
    /// </summary>
    public IReadOnlyList<MemberListing> Responders { get; init; } = [];

    public ClusterMember? Sender => Members.FirstOrDefault(member => member.Id == MemberId);

    /// <summary>
    /// Describes the member that sent this list. If its peer port responds, the description includes what it reports there, such
    /// as its lineage.
    /// </summary>
    public async Task<HostState> AskSenderAsync(IPeerTransport transport, CancellationToken cancellation)
    {
        IReadOnlyList<string> urls = Sender?.PeerUrls ?? [];
        RemoteCluster? told = await transport.AskAsync(urls, cancellation).ConfigureAwait(false);
        return HostState.Of(told?.ClusterId == ClusterId ? told with { Members = Members } : new(ClusterId, Members), urls);
    }
}
