using Quorate.Protocol.Verdicts;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Running;

/// <summary>Judges the cluster by one member's connections, leader and alarms, and the last reports of its peers.</summary>
internal static class LocalClusterHealth
{
    /// <summary>
    /// Connection errors are cut to this many characters, because the whole report has to fit into an HTTP header.
    /// </summary>
    private const int MaxErrorLength = 160;

    /// <summary>
    /// If nothing was compacted for this long, automatic compaction is taken to be off, because it runs at least hourly.
    /// </summary>
    private static readonly TimeSpan s_longWithoutCompaction = TimeSpan.FromHours(2);

    public static ClusterVerdict Of(MemberContext local, ReplicatedState stores, IReadOnlyList<Stall> stalls)
    {
        ulong leader = local.LeaderId;
        IEnumerable<string> kinds = stores.Alarms.All.Select(alarm => alarm.Alarm.ToString().ToUpperInvariant());
        return new ClusterVerdict([.. local.Cluster.Sorted.Select(Observe)], leader != 0, kinds);

        MemberObservation Observe(ClusterMember member) =>
            new MemberObservation(member.Id, member.Name, member.PeerUrls, member.ClientUrls, member.IsLearner,
                local.PeerReports.ConditionOf(member.Id) ?? ConditionOf(local, member))
            {
                IsLeader = member.Id == leader,
                IsReplica = local.PeerReports.IsReplica(member),
                Zone = local.PeerReports.LastZoneOf(member.Id),
                LastContact = member.Id == local.Id ? TimeSpan.Zero : local.Transport.SinceLastContact(member.Id),
            }.With(member.Id == local.Id ? Report(local, stores, stalls) : local.PeerReports.ReportOf(member.Id));
    }

    /// <summary>
    /// Returns this member's report about itself and its own connections, from which peers and clients compute their verdicts.
    /// </summary>
    public static ContactListResponse Report(MemberContext local, ReplicatedState stores, IReadOnlyList<Stall> stalls) => new()
    {
        Quota = local.QuotaBytes > 0 ? local.QuotaBytes : -1,
        DataBytes = local.Options.Heap.DataBytes,
        DataLimit = local.Options.Heap.DataLimit,
        PackableBytes = stores.Keyspace.Packer.IsPacked ? 0 : stores.Keyspace.PackableBytes,
        IsStarting = !local.IsReady,
        IsBlank = IsBlank(local, stores),
        KnowsLeader = local.LeaderId != 0,
        HasDiverged = local.Divergence.Reason is not null,
        History = local.Lineage?.Run ?? 0,
        IsDiskLow = local.Disk.IsNearlyFull,
        NeedsCompaction = NeedsCompaction(local, stores),
        SchedulingDelayMs = local.State.SchedulingDelayMs,
        Secret = local.Findings.Secret,
        Join = local.Options.JoinChecksum ?? 0,
        Removed = { local.Cluster.LowestRemoved },
        Zone = local.Options.Zone,
        LeaderPriority = local.Options.LeaderPriority,
        ElectionTimeoutMs = (long)local.Options.ElectionTimeout.TotalMilliseconds,
        StaysLearner = local.Options.StaysLearner,
        IsSpare = local.Options.CanBeSpare && local.IsLearner,
        CanBeSpare = local.Options is { CanBeSpare: true, IsEmbedded: false },
        WantedVoters = local.Options.WantedVoters,
        MaxLearners = local.Options.MaxLearners,
        Released = { local.Cluster.Released },
        DatabaseBytes = stores.Backend.QuotaSize,
        PauseMs = (long)ReplacementPause.Remaining(stores.Auth.SettingRoles, local.Options.Time.GetUtcNow()).TotalMilliseconds,
        Spares = { local.Spares.All },
        Changes = { local.Changes.Recent },
        IsCommitStalled = stalls.Any(stall => stall.Task == Stall.Commit),
        IsApplyStalled = stalls.Any(stall => stall is { Part: Stall.Progress, Task: not (Stall.Commit or Stall.Dispatch) }),
        Findings =
        {
            stalls.Where(stall => stall.HurtsClients).Take(1).Select(stall => new Concern(ConcernKind.MemberStalled, local.Id,
                $"{local.Options.Name} is stalled: {stall.Symptom}. {stall.Remedy}").ToFinding()),
            stalls.Where(stall => !stall.HurtsClients).Select(_ => new Concern(ConcernKind.LogStalled, local.Id,
                $"Nothing reads the log of {local.Options.Name}, so its lines may be lost. Check the log collector").ToFinding()),
            local.Findings.All.Select(each => each.ToFinding()),

            // A learner that has not caught up takes no calls, so the leader passes on why it waits.
            local.Cluster.Sorted.Where(peer => peer.IsLearner && local.IsLeader)
                .SelectMany(learner => local.PeerReports.ReportOf(learner.Id)?.Findings ?? [])
                .Where(finding => Concern.From(finding).Kind == ConcernKind.JoinWaits),
        },
        Contacts =
        {
            local.Cluster.Sorted.Where(peer => peer.Id != local.Id).Select(peer => new Contact
            {
                MemberId = peer.Id,
                IsConnected = local.IsConnected(peer.Id),
                Report = local.PeerReports.IsReplica(peer) ? new ContactListResponse { StaysLearner = true } : null,
                SilenceMs = (long?)local.Transport.SinceLastContact(peer.Id)?.TotalMilliseconds ?? -1,
                QuorumSilenceMs = (long)local.Silence.Of(peer.Id).TotalMilliseconds,
                Zone = local.IsConnected(peer.Id) ? "" : local.PeerReports.LastZoneOf(peer.Id),
                DialError = local.IsConnected(peer.Id) ? ""
                    : string.Concat((local.Transport.LastFailureOf(peer.PeerUrls) ?? "").Take(MaxErrorLength)),
                DialFault = local.IsConnected(peer.Id) ? DialFault.Unknown : local.Transport.FaultOf(peer.PeerUrls),
                IsTlsRefused = !local.IsConnected(peer.Id) && local.Transport.WasTlsRefused(peer.PeerUrls),
            }),
        },
    };

    /// <summary>
    /// Whether the member's directory holds nothing that a client has written. An entry that is not applied yet may be a write
    /// that a lost leader has acknowledged, so the store alone is no proof.
    /// </summary>
    private static bool IsBlank(MemberContext local, ReplicatedState stores) => local.AppliedIndex >= local.State.LastIndex
        && stores.Keyspace.Revision == 1 && stores.Auth.View is { Users.Count: 0, Roles.Count: 0 };

    /// <summary>
    /// Whether to advise a compaction: at least half of the quota is used, the store has more than two revisions per key since
    /// its last compaction, and it was never compacted, or has run for two hours without a compaction.
    /// </summary>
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

        if (local.IsConnected(member.Id))
        {
            return MemberCondition.Connected;
        }

        return member.HasPublished ? MemberCondition.Down : MemberCondition.Unstarted;
    }
}
