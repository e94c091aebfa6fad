using Quorate.Replication.Membership;

namespace Quorate.Replication.Lifecycle;

/// <summary>How the cluster on another host is related to this one. A sign is null where a host cannot tell.</summary>
internal readonly record struct Kinship(HostState Own, HostState Other)
{
    /// <remarks>
    /// Two restores of one snapshot have matching lineages until both have run. The clusters that etcd's default flags make have
    /// the same ids and perhaps no lineage, so that only their client URLs differ.
    /// </remarks>
    public bool IsSameCluster => Own.ClusterId == Other.ClusterId && !Lineage.Differ(Own.Lineage, Other.Lineage)
        && !(Own.IsFreshRestore && Other.Lineage is { IsComplete: true })
        && !((Own.Members, Other.Members) is ([var self], [var twin]) && self.Id == twin.Id
            && !twin.ClientUrls.Intersect(Own.ClientUrls).Any());

    public bool? SharesAncestry => (Other.IsRebuilt ? Other : Own).Lineage switch
    {
        _ when RecordsDescent || Reversed.RecordsDescent => true,
        { Origin: LineageOrigin.Restored, Ancestors: [] } => null,
        _ => (Own.Lineage?.Ancestors ?? []).Intersect(Other.Lineage?.Ancestors ?? []).Any(),
    };

    public bool? SharesJoin => (Own.JoinChecksum, Other.JoinChecksum) is ({ } own, { } other) ? own == other : null;

    public bool SharesHost => Own.Lists(Other) || Other.Lists(Own);

    /// <summary>Addresses and names are reused by strangers, so one such sign alone does not make a relative.</summary>
    public bool IsRelative => (Own.IsRebuilt || Other.IsRebuilt)
        && (SharesAncestry == true || new[] { SharesAncestry, SharesJoin, SharesHost }.Count(sign => sign != false) >= 2);

    /// <summary>If the ancestors do not say which is newer, it is the only rebuilt one, or the one that took a host.</summary>
    public bool IsDescendant => RecordsDescent != Reversed.RecordsDescent ? RecordsDescent
        : IsRelative && Other.IsRebuilt && (!Own.IsRebuilt || (Own.Lists(Other) && !Other.Lists(Own)));

    /// <summary>Whether the other one is a forced recovery of this cluster.</summary>
    public bool IsRecovery => IsDescendant && ContinuesLog;

    /// <summary>Whether the other one was recovered from a copy of a member that this cluster has on another host.</summary>
    public bool IsRehearsal => IsRecovery && Own.Members
        .Join(Other.Members, own => own.Id, copy => copy.Id, (own, copy) => own.PeerUrls.Intersect(copy.PeerUrls).Any())
        .Contains(false);

    public Kinship Reversed => new(Other, Own);

    private bool ContinuesLog => Own.ClusterId == Other.ClusterId && Other.Lineage?.Replaces(Own.Lineage) == true
        && !Own.Lineage!.Ancestors.Contains(Other.Lineage.Run);

    private bool RecordsDescent => ContinuesLog
        || Own.Members.Select(member => member.Id).Concat(Own.Removed).Intersect(Other.Lineage?.Ancestors ?? []).Any();
}
