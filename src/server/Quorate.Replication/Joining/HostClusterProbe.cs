using Quorate.Replication.Context;
using Quorate.Replication.Lifecycle;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Joining;

/// <summary>
/// Finds out which cluster runs at an endpoint of --join while this member starts. It asks the host's peer port as well as its
/// client port. The client port does not answer until its member has had a leader, and may require a login, which needs a quorum.
/// </summary>
internal sealed class HostClusterProbe(JoinSettings settings, HostState own, IJoinNetwork network, IPeerTransport transport)
{
    private static readonly TimeSpan s_readTimeout = TimeSpan.FromSeconds(3);

    public async Task<HostState> AskAsync(JoinEndpoint endpoint, TimeSpan timeout, CancellationToken cancellation)
    {
        Task<EndpointResult<MemberListing>> ListAsync(bool isLinearizable, TimeSpan limit) =>
            EndpointResult<MemberListing>.OfAsync(endpoint, at => network.ListAsync(at, isLinearizable, limit, cancellation));

        IReadOnlyList<string> likely = own.Members.FirstOrDefault(member => endpoint.IsAmong(member.ClientUrls))?.PeerUrls
            ?? GuessPeerUrls(endpoint);
        Task<RemoteCluster?> atPeerPort = transport.AskAsync([.. likely.Except(own.PeerUrls)], cancellation, timeout);
        Task<EndpointResult<MemberListing>> atClientPort = ListAsync(isLinearizable: false, timeout);
        HostState host = await atPeerPort.ConfigureAwait(false) is { } told ? HostState.Of(told, likely)
            : await atClientPort.ConfigureAwait(false) switch
            {
                { Answer: { } listing } => await listing.AskSenderAsync(transport, cancellation).ConfigureAwait(false),
                { Error: JoinFlagException { NeedsLogin: true } } => new HostState(0, null, [], []) { IsStarting = true },
                var failed => throw failed.Error!,
            };

        // If another cluster seems to be serving, test that with a linearizable read, and count it as leaderless if the read
        // fails for another reason than this member's --join-* flags. The host's own report is not enough: Go etcd does not
        // report whether it has a leader, and any member needs some seconds to notice that it has lost its leader.
        return !host.Serves || new ClusterRelation(own, host).IsSameCluster
            || await ListAsync(isLinearizable: true, s_readTimeout).ConfigureAwait(false) is { Error: null or JoinFlagException }
                ? host : host with { HasLeader = false };
    }

    /// <summary>
    /// Guesses the peer URL of a host of which only the client URL is known. Members usually have similar flags, so it assumes
    /// that the peer port is as far from the client port there as it is on this member.
    /// </summary>
    private string[] GuessPeerUrls(JoinEndpoint endpoint)
    {
        if (JoinEndpoint.Parse(endpoint.Url) is not { } other || JoinEndpoint.Parse(own.PeerUrls[0]) is not { } peer
            || own.ClientUrls.Select(JoinEndpoint.Parse).FirstOrDefault() is not { } client
            || other.Port + peer.Port - client.Port is not (> 0 and <= ushort.MaxValue and int port))
        {
            return [];
        }

        // If this member's peer URL has a host name, the other host's certificate probably covers its name too, so use that. But
        // a single URL in --join may be a name for all members; then use the address.
        string host = peer.HostNameType == UriHostNameType.Dns && settings.Urls.Count > 1 ? other.Host
            : endpoint.Address ?? other.Host;
        return [$"{peer.Scheme}://{(host.Contains(':') && host[0] != '[' ? $"[{host}]" : host)}:{port}"];
    }
}
