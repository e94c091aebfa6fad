using Quorate.Server.Membership;

namespace Quorate.Replication.Peers;

/// <param name="Cluster">The response at the peer URLs of <paramref name="Member"/>; null if there was none in time.</param>
/// <param name="IsOurs">Whether the response has the cluster id and the history of the one that asked.</param>
internal sealed record PeerAnswer(ClusterMember Member, RemoteCluster? Cluster, bool IsOurs)
{
    public TimeSpan RoundTrip { get; init; }

    public bool IsSound => IsOurs && !Cluster!.HasDiverged;

    public bool RunsGo => Cluster is { RunsGo: true };
}
