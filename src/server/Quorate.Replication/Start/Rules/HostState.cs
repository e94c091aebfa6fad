using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Rules;

/// <summary>What the member on one host says about itself and its cluster.</summary>
/// <param name="ClusterId">The id of the cluster; 0 if the host requires a login before it tells anything.</param>
/// <param name="PeerUrls">
/// The peer URLs at which the member runs or was asked. They can differ from those that its cluster lists for it.
/// </param>
internal sealed record HostState(ulong ClusterId, Lineage? Lineage, IReadOnlyList<ClusterMember> Members,
    IReadOnlyList<string> PeerUrls)
{
    /// <summary>
    /// A checksum of the member's --join list; null if it reports none, like a member without --join, and Go etcd.
    /// </summary>
    public uint? JoinChecksum { get; init; }

    /// <summary>
    /// Whether the member reports that it has not begun to serve clients since its start; false for Go etcd, which does not
    /// report that. It is also set for a host that requires a login and whose peer port gave no answer.
    /// </summary>
    public bool IsStarting { get; init; }

    public bool HasLeader { get; init; }

    /// <summary>
    /// Whether the host reports that its cluster has removed the member which requested this state, that is, the local member.
    /// </summary>
    public bool HasRemovedAsker { get; init; }

    /// <summary>
    /// A sample of the ids that the cluster has removed (see <see cref="ClusterView.LowestRemoved"/>), by which a cluster that
    /// was restored from its data is recognized. It is empty if the host reports none.
    /// </summary>
    public IEnumerable<ulong> Removed { get; init; } = [];

    /// <summary>The client URLs of the member. They are set only in the state of the local host.</summary>
    public IReadOnlyList<string> ClientUrls { get; init; } = [];

    /// <summary>Whether the local member has decided on a forced recovery, and has not changed its log yet.</summary>
    public bool IsAboutToForce { get; init; }

    /// <summary>Whether the local member's log has a forced recovery that its <see cref="Members"/> do not show yet.</summary>
    public bool HasUnappliedRecovery { get; init; }

    /// <summary>Whether the local member is missing from its own <see cref="Members"/>, as it is after its removal.</summary>
    public bool IsUnlisted { get; init; }

    public bool IsForcing => IsAboutToForce || HasUnappliedRecovery;

    public bool Serves => HasLeader && !IsStarting;

    public bool IsAlone => Members.Count <= 1;

    public bool IsRebuilt => Lineage is { IsRebuilt: true };

    public bool IsLoneRecovery => IsAlone && Lineage is { Origin: LineageOrigin.Recovered };

    public bool IsFreshRestore => Members.Count == 1 && Lineage is { Origin: LineageOrigin.Restored, IsComplete: false };

    public static HostState Of(RemoteCluster told, IReadOnlyList<string> peerUrls) =>
        new(told.ClusterId, told.Lineage, told.Members, peerUrls)
        {
            JoinChecksum = told.Report is { HasJoin: true } ? told.Report.Join : null,
            Removed = told.Report?.Removed ?? [],
            IsStarting = told.Report is { IsStarting: true },
            HasLeader = told.Report is not { KnowsLeader: false },
            HasRemovedAsker = told.StatusOfAsker == MemberIdStatus.Removed,
        };

    public bool Lists(HostState host) => Members.Any(member => member.IsAtAnyOf(host.PeerUrls));

    public override string ToString() => (ClusterId, Lineage) switch
    {
        (0, _) => "a cluster that requires a login",
        (_, null) => $"cluster {ClusterId:x}",
        _ => $"cluster {ClusterId:x} (lineage {Lineage})",
    };
}
