using System.Buffers;
using System.ComponentModel;
using System.Globalization;
using System.Text;
using Quorate.Diagnostics.Metrics;
using Quorate.Replication;
using Quorate.Replication.Metrics;
using Quorate.Server.Operations.Metrics;
using Quorate.Server.Replication;

namespace Quorate.Server.Operations;

/// <summary>
/// The metrics of a member, with etcd's names and labels (spec 06 §15). The code that does the work updates the counters; once it
/// has looked a counter up, that neither allocates nor locks. Values that the member has anyway are read when the metrics are
/// requested.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class MemberMetrics
{
    private readonly MetricRegistry _registry;
    private readonly LabeledFamily<Counter> _reads;
    private readonly Gauge _reading;
    private volatile IMember? _member;

    /// <param name="isExtensive">Whether to include histograms of the durations of gRPC calls.</param>
    public MemberMetrics(bool isExtensive = false)
    {
        _registry = new MetricRegistry { IsObsolete = IsOfRemovedMember };
        _registry.Gauge("etcd_server_go_version", "Which version of the runtime is in use, as label, with the value 1.",
            "server_go_version", Environment.Version.ToString());
        RegisterServer();
        RegisterStorage();
        RegisterNetwork();
        Grpc = new GrpcMetrics(_registry, isExtensive);
        _reads = _registry.Counters("promhttp_metric_handler_requests_total", "Metric scrapes, by status.",
            "code");
        _reading = _registry.Gauge("promhttp_metric_handler_requests_in_flight", "Metric scrapes in flight.");
        foreach (string code in (string[])["200", "500", "503"])
        {
            _ = _reads.With(code);
        }

        ProcessMetrics.Register(_registry);
    }

    /// <summary>Metrics of gRPC calls.</summary>
    public GrpcMetrics Grpc { get; }

    internal MetricRegistry Registry => _registry;

    /// <summary>Adds the metrics whose values are read from a member.</summary>
    public void Attach(IMember member)
    {
        _member = member;
        _registry.Gauge("etcd_server_has_leader", "Whether a leader is known: 1 if so, else 0.",
            () => member.LeaderId != 0 ? 1 : 0);
        _registry.Gauge("etcd_server_is_leader", "Whether this member leads: 1 if so, else 0.", () => member.IsLeader ? 1 : 0);
        _registry.Gauge("etcd_server_is_learner", "Whether this member is a learner: 1 if so, else 0.",
            () => member.IsLearner ? 1 : 0);
        _registry.Gauge("quorate_diverged", "1 if this member serves no clients because its keys differ from a majority's.",
            () => member.Divergence.Reason is null ? 0 : 1);
        _registry.Gauge("quorate_divergence_differing_peers", "Peers whose keys differ, while this member keeps serving.",
            () => member.Divergence.Warnings.Count);
        _registry.Gauge("etcd_server_proposals_committed_total", "The index of the last entry known to be committed.",
            () => member.CommittedIndex);
        _registry.Gauge("etcd_server_proposals_applied_total", "The index of the last entry that is applied.",
            () => member.AppliedIndex);
        _registry.Gauge("etcd_server_proposals_pending", "Own proposals that wait for their outcome.",
            () => member.PendingProposals);
        _registry.Counter("etcd_debugging_mvcc_db_compaction_keys_total", "Revisions that compactions deleted.",
            () => member.Keyspace.CompactedRows);
        _registry.Gauge("etcd_server_quota_backend_bytes", "The database quota in bytes.",
            () => member.Options.QuotaBackendBytes < 0 ? member.Options.QuotaBackendBytes : member.Quota);
        _registry.Gauge("quorate_quota_used_bytes", "Bytes that count towards the quota.", () => member.Backend.QuotaSize);
        HeapMetrics.Register(_registry, member.Options.Heap);
        _registry.Gauge("quorate_disk_free_bytes", "Free bytes on the fuller one of the disks of the database and the log.",
            () => member.Options.Disk?.Free ?? double.NaN);
        _registry.Gauge("etcd_server_id", "The id of this member, as label, with the value 1.", "server_id", $"{member.Id:x}");
        _registry.Gauge("etcd_server_version", "Which version is running, as label, with the value 1.", "server_version",
            member.AdvertisedVersion);
        _registry.Gauges("etcd_cluster_version", "Which version the cluster has, as label, with the value 1.",
            ["cluster_version"],
            () => member.Cluster.Version is { } version ? [([$"{version.Major}.{version.Minor}"], 1)] : []);
        _registry.Gauges("etcd_network_known_peers", "Members of the cluster: 1 for each.", ["Local", "Remote"],
            () => member.Cluster.Sorted.Select(peer => (new[] { $"{member.Id:x}", $"{peer.Id:x}" }, 1.0)));
        _registry.Gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes of the database's file.", () => member.Backend.Size);
        _registry.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of the database's file without its free pages.",
            () => member.Backend.SizeInUse);
        _registry.Gauge("etcd_mvcc_db_open_read_transactions", "Views of the database that are in use.",
            () => member.Backend.OpenReads);
        _registry.Gauge("quorate_mvcc_slow_read_seconds",
            "Age of the oldest state of the store that a response, a hash or a snapshot holds.",
            () => member.Keyspace.OldStates.Oldest.TotalSeconds);
        _registry.Gauges("quorate_stalled_since_seconds",
            "Unix time since which a part of the member makes no progress; 0 if it does.", ["part"],
            () => Stall.Parts.Select(part => (new[] { part }, StalledSince(member, part))));
        ClusterHealthMetrics.Register(_registry, member);
        _registry.Gauge("etcd_debugging_mvcc_keys_total", "Keys.", () => member.Keyspace.KeyCount);
        _registry.Gauge("etcd_debugging_mvcc_current_revision", "The revision of the store.", () => member.Keyspace.Revision);
        _registry.Gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction, -1 before the first.",
            () => member.Keyspace.CompactedRevision);
        _registry.Gauge("etcd_debugging_mvcc_watch_stream_total", "Open streams of watches.", () => member.Watches.StreamCount);
        _registry.Gauge("etcd_debugging_mvcc_watcher_total", "Watches.", () => member.Watches.WatcherCount);
        _registry.Gauge("etcd_debugging_mvcc_slow_watcher_total", "Watches that have not caught up yet.",
            () => member.Watches.SlowWatcherCount);
        _registry.Gauge("etcd_debugging_mvcc_pending_events_total", "Events that wait to be sent.",
            () => member.Watches.PendingEventCount);
        _registry.Gauge("etcd_debugging_auth_revision", "The revision of the users and roles.", () => member.Auth.Revision);
        ulong known = 0;
        void See(ulong leader)
        {
            if (leader != 0 && Interlocked.Exchange(ref known, leader) != leader)
            {
                LeaderChanges.Add();
            }
        }

        // A leader may have been elected before the event was subscribed.
        member.LeaderChanged += See;
        See(member.LeaderId);
        member.Backend.Committed += duration =>
        {
            BackendCommit.Observe(duration);
            CommitMerge.Observe(member.Backend.LastCommit.Merging);
            CommitFill.Observe(member.Backend.LastCommit.Filling);
            CommitWrite.Observe(member.Backend.LastCommit.Writing);
        };
    }

    /// <summary>Adds the state of feature gates.</summary>
    public void AttachFeatures(IEnumerable<(string Name, bool IsBeta, bool IsEnabled)> gates)
    {
        LabeledFamily<Gauge> family = _registry.Gauges("etcd_server_feature_enabled",
            "Whether a feature is on: 1 if so, else 0.", "name", "stage");
        foreach ((string name, bool isBeta, bool isEnabled) in gates)
        {
            family.With(name, isBeta ? "BETA" : "ALPHA").Set(isEnabled ? 1 : 0);
        }
    }

    public void Write(IBufferWriter<byte> output)
    {
        _reading.Add(1);
        _registry.Write(output);
        _reading.Add(-1);
        _reads.With("200").Add();
    }

    public override string ToString()
    {
        var output = new ArrayBufferWriter<byte>();
        Write(output);
        return Encoding.UTF8.GetString(output.WrittenSpan);
    }

    private static double StalledSince(IMember member, string part) =>
        member.Stalls.Where(stall => stall.Part == part).Select(stall => stall.Duration).DefaultIfEmpty().Max()
            is { Ticks: > 0 } longest
            ? Math.Round((member.Options.Time.GetUtcNow() - longest - DateTimeOffset.UnixEpoch).TotalSeconds) : 0;

    /// <summary>
    /// Whether a series is about a removed member, whose id never returns, so that it can be dropped. Each scrape asks anew,
    /// because a snapshot can bring a removal too, and a late message or the end of a transfer can create the series again.
    /// </summary>
    private bool IsOfRemovedMember(string label, string value, IMetric series)
    {
        // An alarm's gauge names its member in server_id. The alarm outlives that member, so keep the gauge until it is 0.
        bool namesMember = label is "To" or "From" or "Remote" or "peer"
            || (label, series) is ("server_id", Gauge { Value: <= 0 });
        return namesMember && ulong.TryParse(value, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out ulong id)
            && _member?.Cluster.Removed.Contains(id) == true;
    }

    private Counter Count(string name, string help) => _registry.Counter(name, help);

    private Histogram Times(string name, string help, double[] bounds) => _registry.Histogram(name, help, bounds);
}
