using Quorate.Server.Membership;

namespace Quorate.Replication.Joining;

/// <summary>A running member at an endpoint of --join.</summary>
/// <param name="PeerUrls">Where its peer port is.</param>
/// <param name="Cluster">What it says there; without lineage and report if only its client port has responded.</param>
internal sealed record Sighting(JoinEndpoint Endpoint, IReadOnlyList<string> PeerUrls, RemoteCluster Cluster)
{
    /// <summary>Whether it serves no clients yet.</summary>
    public bool IsStarting => Cluster.Report is { IsStarting: true };

    public bool Lists(IEnumerable<string> peerUrls) => Cluster.Members.Any(member => member.PeerUrls.Intersect(peerUrls).Any());
}
