using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>Asks the peers of a member whose --force-new-cluster may have been forgotten in its settings.</summary>
internal sealed class SilentPeersCheck(MemberOptions options, IPeerTransport transport, StoredState stored)
{
    private IEnumerable<string> Urls => stored.Recovery.UrlsOfPeers.Except(options.PeerUrls);

    /// <summary>
    /// Returns whether nothing listens at the peer URL of another member. A member listens there before it looks for the others.
    /// So if both members of a pair start with a forgotten flag, the later one finds the earlier one, and they cannot both force.
    /// </summary>
    public async Task<bool> AreSilentAsync(CancellationToken cancellation)
    {
        bool[] listens =
            await Task.WhenAll(Urls.Select(url => transport.IsListeningAsync(url, cancellation))).ConfigureAwait(false);
        return !listens.Contains(true);
    }

    /// <summary>
    /// Whether a peer answers that it runs without this member: it has dropped it, or was recovered or restored since. A peer
    /// that hangs proves nothing, just as one that is down. It may have been forced, but must not block a failover for good.
    /// </summary>
    public async Task<bool> HasPeerGoneOnAsync(CancellationToken cancellation)
    {
        ulong clusterId = stored.Applied.ClusterId;
        bool Proves(RemoteCluster told) => told.HasDropped(clusterId, stored.Id)
            || (told.Lineage is { IsRebuilt: true } && !told.IsOf(clusterId, stored.Lineage));

        return await transport.AskAsync([.. Urls], cancellation, accepts: Proves).ConfigureAwait(false) is not null;
    }
}
