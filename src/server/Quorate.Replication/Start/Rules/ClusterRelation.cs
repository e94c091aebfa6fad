using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Rules;

/// <summary>
/// How the cluster on another host is related to this member's cluster. There are three signs of a relation:
/// <see cref="SharesAncestry"/>, <see cref="SharesJoin"/> and <see cref="SharesHost"/>. A sign is null if one of the hosts does
/// not report enough to decide it. A cluster is called rebuilt if a restore or a forced recovery has made it.
/// </summary>
internal readonly record struct ClusterRelation(HostState Own, HostState Other)
{
    /// <summary>Whether both hosts belong to one and the same cluster.</summary>
    public bool IsSameCluster => IdsMatch && !IsSplitByRecovery && !IsRepeatedRestore && !IsDefaultTwin;

    /// <summary>
    /// Whether one cluster was made from the other's data, or both from the data of the same cluster. It is null if no descent is
    /// recorded and the restored cluster lists no ancestors, as after a restore with etcd's tools.
    /// </summary>
    public bool? SharesAncestry => (Other.IsRebuilt ? Other : Own).Lineage switch
    {
        _ when RecordsDescent || Reversed.RecordsDescent => true,
        { Origin: LineageOrigin.Restored, Ancestors: [] } => null,
        _ => (Own.Lineage?.Ancestors ?? []).Intersect(Other.Lineage?.Ancestors ?? []).Any(),
    };

    public bool? SharesJoin => (Own.JoinChecksum, Other.JoinChecksum) is ({ } own, { } other) ? own == other : null;

    public bool SharesHost => Own.Lists(Other) || Other.Lists(Own);

    /// <summary>
    /// Whether one of the clusters was restored or recovered, and the two are probably related. Shared ancestry proves that.
    /// Without that proof, two of <see cref="SharesAncestry"/>, <see cref="SharesJoin"/> and <see cref="SharesHost"/> must be
    /// true or unknown. One is not enough, because unrelated clusters may reuse an address or a --join list.
    /// </summary>
    public bool IsRelative => (Own.IsRebuilt || Other.IsRebuilt)
        && (SharesAncestry == true || new[] { SharesAncestry, SharesJoin, SharesHost }.Count(sign => sign != false) >= 2);

    /// <summary>
    /// Whether the other cluster was made from this one. If the recorded ancestors do not decide that, a related cluster counts
    /// as the descendant if only it is rebuilt, or if it runs on a host that this cluster lists while it does not list this host.
    /// </summary>
    public bool IsDescendant => RecordsDescent != Reversed.RecordsDescent ? RecordsDescent
        : IsRelative && Other.IsRebuilt && (!Own.IsRebuilt || (Own.Lists(Other) && !Other.Lists(Own)));

    /// <summary>Whether the other cluster is a forced recovery of this one.</summary>
    public bool IsRecovery => IsDescendant && ContinuesLog;

    /// <summary>
    /// Whether the other cluster was recovered from a copy of a member that this cluster lists at different peer URLs. An
    /// operator is then probably only rehearsing a recovery.
    /// </summary>
    public bool IsRehearsal => IsRecovery && Own.Members
        .Join(Other.Members, own => own.Id, copy => copy.Id, (own, copy) => own.IsAtAnyOf(copy.PeerUrls))
        .Contains(false);

    public ClusterRelation Reversed => new(Other, Own);

    private bool IdsMatch => Own.ClusterId == Other.ClusterId && !Lineage.Differ(Own.Lineage, Other.Lineage);

    /// <summary>Go etcd has no lineage, so it matches even a forced recovery that is leaving it behind, or has done so.</summary>
    private bool IsSplitByRecovery => (Own.IsForcing && Other.Lineage is null) || Reversed.WasLeftBehind;

    /// <summary>The incomplete lineage of a fresh restore matches that of an earlier restore of the same snapshot.</summary>
    private bool IsRepeatedRestore => Own.IsFreshRestore && Other.Lineage is { IsComplete: true };

    /// <summary>
    /// Clusters of one that were started with etcd's default flags have the same ids and perhaps no lineage, so only their client
    /// URLs tell them apart.
    /// </summary>
    private bool IsDefaultTwin => Own.Members is [var self] && Other.Members is [var twin]
        && self.Id == twin.Id && !Own.IsUnlisted && !twin.ClientUrls.Intersect(Own.ClientUrls).Any();

    private bool ContinuesLog => Own.ClusterId == Other.ClusterId && (WasLeftBehind
        || (Other.Lineage?.Replaces(Own.Lineage) == true && !Own.Lineage!.Ancestors.Contains(Other.Lineage.Run)));

    /// <summary>
    /// Whether this host has no lineage, but still lists members that the other one has dropped in a forced recovery. A Go member
    /// that has joined the recovery has no lineage either, but then the recovery is no longer alone.
    /// </summary>
    private bool WasLeftBehind =>
        Own.Lineage is null && Other.IsLoneRecovery && Own.Members.Select(member => member.Id).Intersect(Other.Removed).Any();

    private bool RecordsDescent => ContinuesLog
        || Own.Members.Select(member => member.Id).Concat(Own.Removed).Intersect(Other.Lineage?.Ancestors ?? []).Any();
}
