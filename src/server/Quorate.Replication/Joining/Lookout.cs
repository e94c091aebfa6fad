using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Joining;

/// <summary>
/// Finds the other members that run at the endpoints of --join. It also asks their peer ports, because a client port tells
/// nothing before its member has had a leader, nor without a login, which needs a quorum.
/// </summary>
internal sealed class Lookout(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport)
{
    /// <param name="view">The members whose peer URLs are known.</param>
    public Task<Outcome<Sighting>[]> LookAsync(ClusterView view, TimeSpan timeout, CancellationToken cancellation) =>
        Outcome<Sighting>.OfAllAsync(network, settings.Urls.Except(options.ClientUrls),
            endpoint => LookAtAsync(endpoint, view, timeout, cancellation), cancellation);

    private async Task<Sighting> LookAtAsync(JoinEndpoint endpoint, ClusterView view, TimeSpan timeout,
        CancellationToken cancellation)
    {
        endpoint.ThrowIfAmong(options.ClientUrls);
        IReadOnlyList<string> likely = view.Sorted.FirstOrDefault(member => endpoint.IsAmong(member.ClientUrls))?.PeerUrls
            ?? GuessPeerUrls(endpoint);
        Task<RemoteCluster?> atPeerPort = transport.AskAsync([.. likely.Except(options.PeerUrls)], cancellation, timeout);
        Task<Outcome<MemberListing>> atClientPort = Outcome<MemberListing>.OfAsync(endpoint,
            at => network.ListAsync(at, isLinearizable: false, timeout, cancellation));
        if (await atPeerPort.ConfigureAwait(false) is { } told)
        {
            return new Sighting(endpoint, likely, told);
        }

        Outcome<MemberListing> listed = await atClientPort.ConfigureAwait(false);
        MemberListing listing = listed.Answer ?? throw listed.Error!;
        IReadOnlyList<string> urls = listing.Sender?.PeerUrls ?? [];
        return new Sighting(endpoint, urls, await transport.AskAsync(urls, cancellation).ConfigureAwait(false) is { } answer
            && answer.ClusterId == listing.ClusterId ? answer with { Members = listing.Members }
            : new RemoteCluster(listing.ClusterId, listing.Members));
    }

    /// <summary>Members have much the same flags, so another one's ports lie as far apart as those of this one.</summary>
    private string[] GuessPeerUrls(JoinEndpoint endpoint)
    {
        if (JoinEndpoint.Parse(endpoint.Url) is not { } other || JoinEndpoint.Parse(options.PeerUrls[0]) is not { } peer
            || options.ClientUrls.Select(JoinEndpoint.Parse).FirstOrDefault() is not { } client
            || other.Port + peer.Port - client.Port is not (> 0 and <= ushort.MaxValue and int port))
        {
            return [];
        }

        // Its certificate covers the name if this member uses one too.
        string host = peer.HostNameType == UriHostNameType.Dns && settings.Urls.Count > 1 ? other.Host
            : endpoint.Address ?? other.Host;
        return [$"{peer.Scheme}://{(host.Contains(':') && host[0] != '[' ? $"[{host}]" : host)}:{port}"];
    }
}
