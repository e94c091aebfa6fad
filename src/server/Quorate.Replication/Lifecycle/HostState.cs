using Quorate.Replication.Membership;
using Quorate.Server.Membership;

namespace Quorate.Replication.Lifecycle;

/// <summary>What the member on one host says about itself and its cluster.</summary>
/// <param name="ClusterId">The id of the cluster; 0 if the host requires a login before it tells anything.</param>
/// <param name="PeerUrls">Where the member runs, which need not be where its cluster lists it.</param>
internal sealed record HostState(ulong ClusterId, Lineage? Lineage, IReadOnlyList<ClusterMember> Members,
    IReadOnlyList<string> PeerUrls)
{
    /// <summary>A checksum of the member's --join list; null if it reports none, like Go etcd and Quorate before 0.6.0.</summary>
    public uint? JoinChecksum { get; init; }

    /// <summary>Whether it has served no clients since its start.</summary>
    public bool IsStarting { get; init; }

    public bool HasLeader { get; init; }

    /// <summary>Whether its cluster has removed the member that asked.</summary>
    public bool HasRemovedAsker { get; init; }

    /// <summary>The ids of some former members.</summary>
    public IEnumerable<ulong> Removed { get; init; } = [];

    /// <summary>The client URLs of the member. They are set only in the state of the local host.</summary>
    public IReadOnlyList<string> ClientUrls { get; init; } = [];

    public bool Serves => HasLeader && !IsStarting;

    public bool IsAlone => Members.Count <= 1;

    public bool IsRebuilt => Lineage is { IsRebuilt: true };

    public bool IsFreshRestore => Members.Count == 1 && Lineage is { Origin: LineageOrigin.Restored, IsComplete: false };

    public static HostState Of(RemoteCluster told, IReadOnlyList<string> peerUrls) =>
        new(told.ClusterId, told.Lineage, told.Members, peerUrls)
        {
            JoinChecksum = told.Report is { HasJoin: true } ? told.Report.Join : null,
            Removed = told.Report?.Removed ?? [],
            IsStarting = told.Report is { IsStarting: true },
            HasLeader = told.Report is not { KnowsLeader: false },
            HasRemovedAsker = told.StatusOfAsker == MembershipStatus.Removed,
        };

    public bool Lists(HostState host) => Members.Any(member => member.PeerUrls.Intersect(host.PeerUrls).Any());

    public override string ToString() => (ClusterId, Lineage) switch
    {
        (0, _) => "a cluster that requires a login",
        (_, null) => $"cluster {ClusterId:x}",
        _ => $"cluster {ClusterId:x} (lineage {Lineage})",
    };
}
