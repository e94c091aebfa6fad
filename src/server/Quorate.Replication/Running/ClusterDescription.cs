using Quorate.Replication.Membership;

namespace Quorate.Replication.Running;

/// <summary>Builds a member's response to a peer's request for /members. Transports only carry it.</summary>
internal static class ClusterDescription
{
    /// <param name="statusOfAsker">From <see cref="Member.FindStatusAsync"/>; null if the peer has no id yet.</param>
    public static RemoteCluster Of(Member member, Lineage? lineage, MemberIdStatus? statusOfAsker)
    {
        // Read the index before the members, so that the list is at least as new as the index.
        ulong applied = member.AppliedIndex;
        return new RemoteCluster(member.ClusterId, member.Cluster.Sorted, applied)
        {
            Lineage = lineage,
            Settings = member.Options.ClusterWideSettings,
            Report = member.Report,
            HasDiverged = member.Divergence.Reason is not null,
            SpareBytes = member.Options.Disk?.Announced,
            Quota = (ulong)Quota.Of(member.Options.QuotaBackendBytes),
            StatusOfAsker = statusOfAsker,
        };
    }
}
