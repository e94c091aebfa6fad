using Quorate.Replication.Applying;
using Quorate.Server.Membership;

namespace Quorate.Replication.Running;

/// <summary>Judges the cluster by what one member knows without asking: its connections, its leader and the alarms.</summary>
internal static class LocalVerdict
{
    /// <summary>Automatic compaction runs at least hourly.</summary>
    private static readonly TimeSpan s_longWithoutCompaction = TimeSpan.FromHours(2);

    public static ClusterVerdict Of(MemberContext local, ReplicatedState stores)
    {
        ulong leader = local.LeaderId;
        IEnumerable<string> kinds = stores.Alarms.All.Select(alarm => alarm.Alarm.ToString().ToUpperInvariant());
        return new ClusterVerdict([.. local.Cluster.Sorted.Select(Observe)], leader != 0, kinds);

        MemberObservation Observe(ClusterMember member) =>
            new(member.Id, member.Name, member.PeerUrls, member.ClientUrls, member.IsLearner, ConditionOf(local, member))
            {
                IsLeader = member.Id == leader,
                HasDiverged = member.Id == local.Id && local.Divergence.Reason is not null,
                IsDiskLow = member.Id == local.Id && local.Disk.IsNearlyFull,
                NeedsCompaction = member.Id == local.Id && NeedsCompaction(local, stores),
                Findings = member.Id == local.Id ? local.Findings.All : [],
                LastContact = member.Id == local.Id ? TimeSpan.Zero : local.Transport.SinceLastContact(member.Id),
            };
    }

    /// <summary>Whether half of the quota is used, most revisions are history, and nobody compacts.</summary>
    private static bool NeedsCompaction(MemberContext local, ReplicatedState stores)
    {
        long compacted = stores.Keyspace.CompactedRevision;
        double last = Math.Max(local.Options.Metrics.LastCompaction.Value, local.Started.ToUnixTimeSeconds());
        return local.QuotaBytes > 0 && stores.Backend.QuotaSize >= local.QuotaBytes / 2
            && stores.Keyspace.Revision - Math.Max(compacted, 1) > 2 * stores.Keyspace.KeyCount
            && (compacted <= 0 || (local.Options.Time.GetUtcNow() - s_longWithoutCompaction).ToUnixTimeSeconds() > last);
    }

    private static MemberCondition ConditionOf(MemberContext local, ClusterMember member)
    {
        if (member.Id == local.Id)
        {
            return MemberCondition.Running;
        }

        if (local.Transport.ActiveSince(member.Id) is not null)
        {
            return MemberCondition.Connected;
        }

        return member.HasPublished ? MemberCondition.Down : MemberCondition.Unstarted;
    }
}
