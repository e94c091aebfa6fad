using Quorate.Diagnostics.Metrics;
using Quorate.Replication.Health;
using Quorate.Replication.Metrics;

namespace Quorate.Replication.Running;

/// <summary>The metrics whose values are read from a running member.</summary>
internal static class MemberGauges
{
    public static void Attach(this MemberMetrics metrics, Member member)
    {
        MetricRegistry registry = metrics.Registry;
        metrics.IsRemoved = member.IsRemoved;
        registry.Gauge("etcd_server_has_leader", "Whether a leader is known: 1 if so, else 0.",
            () => member.LeaderId != 0 ? 1 : 0);
        registry.Gauge("etcd_server_is_leader", "Whether this member leads: 1 if so, else 0.", () => member.IsLeader ? 1 : 0);
        registry.Gauge("etcd_server_is_learner", "Whether this member is a learner: 1 if so, else 0.",
            () => member.IsLearner ? 1 : 0);
        registry.Gauge("quorate_diverged", "1 if this member serves no clients because its keys differ from a majority's.",
            () => member.Divergence.Reason is null ? 0 : 1);
        registry.Gauge("quorate_divergence_differing_peers", "Peers whose keys differ, while this member keeps serving.",
            () => member.Divergence.Warnings.Count);
        registry.Gauge("etcd_server_proposals_committed_total", "The index of the last entry known to be committed.",
            () => member.CommittedIndex);
        registry.Gauge("etcd_server_proposals_applied_total", "The index of the last entry that is applied.",
            () => member.AppliedIndex);
        registry.Gauge("etcd_server_proposals_pending", "Own proposals that wait for their outcome.",
            () => member.PendingProposals);
        registry.Counter("etcd_debugging_mvcc_db_compaction_keys_total", "Revisions that compactions deleted.",
            () => member.Keyspace.CompactedRows);
        registry.Gauge("etcd_server_quota_backend_bytes", "The database quota in bytes.",
            () => member.Options.QuotaBackendBytes < 0 ? member.Options.QuotaBackendBytes : member.Quota);
        registry.Gauge("quorate_quota_used_bytes", "Bytes that count towards the quota.", () => member.Backend.QuotaSize);
        HeapMetrics.Register(registry, member.Options.Heap);
        registry.Gauge("quorate_disk_free_bytes", "Free bytes on the fuller one of the disks of the database and the log.",
            () => member.Options.Disk?.Free ?? double.NaN);
        registry.Gauge("etcd_server_id", "The id of this member, as label, with the value 1.", "server_id", $"{member.Id:x}");
        registry.Gauge("etcd_server_version", "Which version is running, as label, with the value 1.", "server_version",
            member.AdvertisedVersion);
        registry.Gauges("etcd_cluster_version", "Which version the cluster has, as label, with the value 1.",
            ["cluster_version"],
            () => member.Cluster.Version is { } version ? [([$"{version.Major}.{version.Minor}"], 1)] : []);
        registry.Gauges("etcd_network_known_peers", "Members of the cluster: 1 for each.", ["Local", "Remote"],
            () => member.Cluster.Sorted.Select(peer => (new[] { $"{member.Id:x}", $"{peer.Id:x}" }, 1.0)));
        registry.Gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes of the database's file.", () => member.Backend.Size);
        registry.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of the database's file without its free pages.",
            () => member.Backend.SizeInUse);
        registry.Gauge("etcd_mvcc_db_open_read_transactions", "Views of the database that are in use.",
            () => member.Backend.OpenReads);
        registry.Gauge("quorate_mvcc_slow_read_seconds",
            "Age of the oldest state of the store that a response, a hash or a snapshot holds.",
            () => member.Keyspace.OldStates.Oldest.TotalSeconds);
        registry.Gauges("quorate_stalled_since_seconds",
            "Unix time since which a part of the member makes no progress; 0 if it does.", ["part"],
            () => Stall.Parts.Select(part => (new[] { part }, StalledSince(member, part))));
        ClusterHealthMetrics.Register(registry, member);
        registry.Gauge("etcd_debugging_mvcc_keys_total", "Keys.", () => member.Keyspace.KeyCount);
        registry.Gauge("etcd_debugging_mvcc_current_revision", "The revision of the store.", () => member.Keyspace.Revision);
        registry.Gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction, -1 before the first.",
            () => member.Keyspace.CompactedRevision);
        registry.Gauge("etcd_debugging_mvcc_watch_stream_total", "Open streams of watches.", () => member.Watches.StreamCount);
        registry.Gauge("etcd_debugging_mvcc_watcher_total", "Watches.", () => member.Watches.WatcherCount);
        registry.Gauge("etcd_debugging_mvcc_slow_watcher_total", "Watches that have not caught up yet.",
            () => member.Watches.SlowWatcherCount);
        registry.Gauge("etcd_debugging_mvcc_pending_events_total", "Events that wait to be sent.",
            () => member.Watches.PendingEventCount);
        registry.Gauge("etcd_debugging_auth_revision", "The revision of the users and roles.", () => member.Auth.Revision);
        ulong known = 0;
        void See(ulong leader)
        {
            if (leader != 0 && Interlocked.Exchange(ref known, leader) != leader)
            {
                metrics.LeaderChanges.Add();
            }
        }

        // A leader may have been elected before the event was subscribed.
        member.LeaderChanged += See;
        See(member.LeaderId);
        member.Backend.Committed += duration =>
        {
            metrics.BackendCommit.Observe(duration);
            metrics.CommitMerge.Observe(member.Backend.LastCommit.Merging);
            metrics.CommitFill.Observe(member.Backend.LastCommit.Filling);
            metrics.CommitWrite.Observe(member.Backend.LastCommit.Writing);
        };
    }

    private static double StalledSince(Member member, string part) =>
        member.Stalls.Where(stall => stall.Part == part).Select(stall => stall.Duration).DefaultIfEmpty().Max()
            is { Ticks: > 0 } longest
            ? Math.Round((member.Options.Time.GetUtcNow() - longest - DateTimeOffset.UnixEpoch).TotalSeconds) : 0;
}
