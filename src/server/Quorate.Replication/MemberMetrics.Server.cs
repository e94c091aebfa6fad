using Quorate.Diagnostics.Metrics;

namespace Quorate.Replication;

/// <summary>Metrics of consensus, requests and health (spec 06 §15.2).</summary>
internal sealed partial class MemberMetrics
{
    private const int RequestBuckets = 14;
    private const int ApplyBuckets = 20;

    private LabeledFamily<Histogram>? _applyTimes;
    private LabeledFamily<Histogram>? _rangeTimes;
    private LabeledFamily<Histogram>? _requestTimes;
    private LabeledFamily<Counter>? _healthChecks;
    private LabeledFamily<Gauge>? _healthStates;
    private LabeledFamily<Counter>? _promotionFailures;
    private LabeledFamily<Counter>? _automaticChanges;
    private LabeledFamily<Gauge>? _alarms;

    /// <summary>How often this member has learned of a new leader.</summary>
    public Counter LeaderChanges =>
        field ??= Count("etcd_server_leader_changes_seen_total", "Leader changes seen.");

    public Counter HeartbeatFailures =>
        field ??= Count("etcd_server_heartbeat_send_failures_total", "Heartbeats that were sent late.");

    public Counter SlowApplies => field ??= Count("etcd_server_slow_apply_total", "Requests that took too long to apply.");

    public Counter SlowReads => field ??= Count("etcd_server_slow_read_indexes_total", "Read barriers that did not end in time.");

    public Counter FailedReads => field ??= Count("etcd_server_read_indexes_failed_total", "Read barriers that failed.");

    /// <summary>1 while a received snapshot is being applied.</summary>
    public Gauge SnapshotsApplying =>
        field ??= _registry.Gauge("etcd_server_snapshot_apply_in_progress_total",
            "1 while a snapshot of the leader is being applied.");

    public Counter FailedProposals =>
        field ??= Count("etcd_server_proposals_failed_total", "Proposals that were refused or timed out.");

    public Counter HealthSuccesses => field ??= Count("etcd_server_health_success", "Health checks that passed.");

    public Counter HealthFailures => field ??= Count("etcd_server_health_failures", "Health checks that failed.");

    public Counter Promotions => field ??= Count("etcd_server_learner_promote_successes", "Learners promoted by this leader.");

    public Counter ExpiredLeases => field ??= Count("etcd_debugging_server_lease_expired_total", "Leases that expired.");

    internal Counter HashComparisons =>
        field ??= Count("quorate_divergence_hash_comparisons_total", "Hashes of peers that were compared with this member's.");

    internal Counter HashMismatches =>
        field ??= Count("quorate_divergence_hash_mismatches_total", "Compared hashes that differed.");

    public void CountHealth(bool isHealthy) => (isHealthy ? HealthSuccesses : HealthFailures).Add();

    /// <summary>Counts one check of /livez or /readyz.</summary>
    public void CountCheck(string type, string check, bool passed)
    {
        _healthStates!.With(check, type).Set(passed ? 1 : 0);
        _healthChecks!.With(check, passed ? "success" : "error", type).Add();
    }

    public void CountPromotionFailure(string reason) => _promotionFailures!.With(reason).Add();

    internal void CountAutomaticChange(string method) => _automaticChanges!.With(method).Add();

    /// <summary>Counts an alarm that an applied request has raised (+1) or cleared (−1).</summary>
    public void CountAlarm(ulong memberId, string type, int difference) => _alarms!.With(type, $"{memberId:x}").Add(difference);

    /// <summary>Returns the histogram of the time to apply one kind of request, such as Put. Keep it to avoid lookups.</summary>
    public Histogram ApplyTimes(string operation, bool isSuccess) =>
        _applyTimes!.With(operation, isSuccess ? "true" : "false", "v3");

    public Histogram RangeTimes(bool isSuccess) => _rangeTimes!.With(isSuccess ? "true" : "false");

    /// <summary>Returns the histogram of the total duration of one kind of request, including the wait for consensus.</summary>
    public Histogram RequestTimes(string type, bool isSuccess) => _requestTimes!.With(isSuccess ? "true" : "false", type);

    private void RegisterServer()
    {
        _ = (LeaderChanges, HeartbeatFailures, SlowApplies, SlowReads, FailedReads, SnapshotsApplying, FailedProposals);
        _ = (HealthSuccesses, HealthFailures, Promotions, ExpiredLeases, HashComparisons, HashMismatches);
        _applyTimes = _registry.Histograms("etcd_server_apply_duration_seconds", "Duration of applying a request.",
            Histogram.Doubling(0.0001, ApplyBuckets), "op", "success", "version");
        _rangeTimes = _registry.Histograms("etcd_server_range_duration_seconds", "Duration of reading a range.",
            Histogram.Doubling(0.0001, ApplyBuckets), "success");
        _requestTimes = _registry.Histograms("etcd_server_request_duration_seconds", "Duration of a whole request.",
            Histogram.Doubling(0.001, RequestBuckets), "success", "type");
        _healthChecks = _registry.Counters("etcd_server_healthchecks_total", "Checks of livez and readyz.", "name", "status",
            "type");
        _healthStates = _registry.Gauges("etcd_server_healthcheck", "The last outcome of a check: 1 for success, else 0.",
            "name", "type");
        _automaticChanges = _registry.Counters("quorate_automatic_changes_total",
            "Changes that this member has made as the leader, for a spare or a priority.", "method");
        _promotionFailures = _registry.Counters("etcd_server_learner_promote_failures", "Learners that could not be promoted.",
            "Reason");
        _alarms = _registry.Gauges("etcd_debugging_server_alarms", "Alarms raised, minus those disarmed.", "alarm_type",
            "server_id");
    }
}
