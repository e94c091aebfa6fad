using Quorate.Replication.Membership;

namespace Quorate.Replication.Peers;

/// <summary>The outcome of asking one peer for its view of the cluster.</summary>
/// <param name="Cluster">The response at the peer URLs of <paramref name="Member"/>; null if there was none in time.</param>
/// <param name="IsOurs">
/// Whether there is a response, and it is from the cluster of the member that asked: it has the same cluster id, and no lineage
/// that is known to differ.
/// </param>
internal sealed record PeerAnswer(ClusterMember Member, RemoteCluster? Cluster, bool IsOurs)
{
    public TimeSpan RoundTrip { get; init; }

    public bool IsSound => IsOurs && !Cluster!.HasDiverged;

    public bool RunsGo => Cluster is { RunsGo: true };
}
