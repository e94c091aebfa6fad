using Quorate.Diagnostics.Metrics;

namespace Quorate.Replication;

/// <summary>Metrics of the log, the database, keys, watches and leases (spec 06 §15.3, §15.7).</summary>
internal sealed partial class MemberMetrics
{
    private static readonly double[] s_disk = Histogram.Doubling(0.001, 14);
    private static readonly double[] s_transfer = Histogram.Doubling(0.1, 10);
    private static readonly double[] s_defrag = Histogram.Doubling(0.1, 13);
    private static readonly double[] s_copy = Histogram.Doubling(0.01, 17);
    private static readonly double[] s_hash = Histogram.Doubling(0.01, 15);

    public Histogram WalSync => field ??= Times("etcd_disk_wal_fsync_duration_seconds", "Duration of a sync of the log.", s_disk);

    public Histogram WalWrite => field ??= Times("etcd_disk_wal_write_duration_seconds", "Duration of a log write.", s_disk);

    public Gauge WalBytes => field ??= _registry.Gauge("etcd_disk_wal_write_bytes_total", "Bytes written to the log.");

    public Histogram BackendCommit =>
        field ??= Times("etcd_disk_backend_commit_duration_seconds", "Duration of a commit of the database.", s_disk);

    public Histogram BackendSnapshot =>
        field ??= Times("etcd_disk_backend_snapshot_duration_seconds", "Duration of sending a copy of the database.", s_copy);

    public Histogram BackendDefrag =>
        field ??= Times("etcd_disk_backend_defrag_duration_seconds", "Duration of a defragmentation.", s_defrag);

    public Gauge DefragsInFlight =>
        field ??= _registry.Gauge("etcd_disk_defrag_inflight", "1 while the database is defragmented.");

    public Histogram SnapshotSync =>
        field ??= Times("etcd_snap_fsync_duration_seconds", "Duration of a sync of a snapshot file.", s_disk);

    public Histogram SnapshotSave =>
        field ??= Times("etcd_debugging_snap_save_total_duration_seconds", "Duration of saving a snapshot file.", s_disk);

    public Histogram SnapshotEncoding =>
        field ??= Times("etcd_debugging_snap_save_marshalling_duration_seconds", "Duration of encoding a snapshot.", s_disk);

    public Histogram CommitMerge => field ??= Times("etcd_debugging_disk_backend_commit_rebalance_duration_seconds",
        "Duration of merging small nodes in a commit of the database.", s_disk);

    public Histogram CommitFill => field ??= Times("etcd_debugging_disk_backend_commit_spill_duration_seconds",
        "Duration of filling pages in a commit of the database.", s_disk);

    public Histogram CommitWrite => field ??= Times("etcd_debugging_disk_backend_commit_write_duration_seconds",
        "Duration of writing pages in a commit of the database.", s_disk);

    public Histogram ReceivedDatabaseSync =>
        field ??= Times("etcd_snap_db_fsync_duration_seconds", "Duration of a sync of a received database.", s_disk);

    public Histogram ReceivedDatabaseSave =>
        field ??= Times("etcd_snap_db_save_total_duration_seconds", "Duration of receiving and saving a database.", s_transfer);

    public Histogram WholeHash => field ??= Times("etcd_mvcc_hash_duration_seconds", "Duration of a database hash.", s_hash);

    public Histogram KeyHash =>
        field ??= Times("etcd_mvcc_hash_rev_duration_seconds", "Duration of a hash of the keys at a revision.", s_hash);

    /// <summary>Ranges read on this member, including those in transactions.</summary>
    public Counter Ranges => field ??= Count("etcd_mvcc_range_total", "Ranges read by this member.");

    public Counter Puts => field ??= Count("etcd_mvcc_put_total", "Puts applied by this member.");

    public Counter Deletes => field ??= Count("etcd_mvcc_delete_total",
        "Deletions applied by this member, of any number of keys.");

    /// <summary>Transactions with more than one operation.</summary>
    public Counter Txns => field ??= Count("etcd_mvcc_txn_total", "Transactions applied by this member.");

    public Gauge PutBytes =>
        field ??= _registry.Gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Bytes of keys and values that were put.");

    public Counter WatchEvents => field ??= Count("etcd_debugging_mvcc_events_total", "Events sent to watches.");

    /// <summary>Duration of writing one batch of events to a watch stream.</summary>
    public Histogram WatchSend => field ??= Times("etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds",
        "Duration of sending events to a watch.", s_disk);

    public Histogram WatchSendPerEvent =>
        field ??= Times("etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds",
        "Duration of sending events to a watch, for each of them.", s_disk);

    public Histogram WatchControlSend => field ??= Times("etcd_debugging_server_watch_send_loop_control_stream_duration_seconds",
        "Duration of telling a client that a watch has begun or ended.", s_disk);

    public Histogram WatchProgressSend => field ??= Times("etcd_debugging_server_watch_send_loop_progress_duration_seconds",
        "Duration of sending a progress notification.", s_disk);

    /// <summary>When the last compaction ended, in Unix seconds; 0 if none has ended since the member started.</summary>
    public Gauge LastCompaction =>
        field ??= _registry.Gauge("etcd_debugging_mvcc_db_compaction_last", "When the last compaction ended, in Unix seconds.");

    public Histogram CompactionPause => field ??= Times("etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
        "Time that a step of a compaction holds up writes.", Histogram.Doubling(1, 13));

    public Histogram IndexCompactionPause => field ??= Times("etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
        "Time that the index of the keys takes in a step of a compaction.", Histogram.Doubling(0.5, 14));

    public Histogram CompactionTotal => field ??= Times("etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
        "Duration of a compaction.", Histogram.Doubling(100, 14));

    public Counter LeasesGranted => field ??= Count("etcd_debugging_lease_granted_total", "Leases granted.");

    public Counter LeasesRevoked => field ??= Count("etcd_debugging_lease_revoked_total", "Leases revoked.");

    public Counter LeasesRenewed => field ??= Count("etcd_debugging_lease_renewed_total", "Leases renewed by this leader.");

    public Histogram LeaseTtls =>
        field ??= Times("etcd_debugging_lease_ttl_total", "Seconds that leases were granted for.", Histogram.Doubling(1, 24));

    /// <summary>Registers the metrics of the v2 store and the proxy, which etcd's server lists and which stay 0 here.</summary>
    private void RegisterUnused()
    {
        const string Store = "Always 0, because there is no v2 API.", Proxy = "Counted by `etcd grpc-proxy` only: 0.";
        _ = Count("etcd_debugging_store_expires_total", Store);
        _ = Count("etcd_debugging_store_watch_requests_total", Store);
        _ = _registry.Gauge("etcd_debugging_store_watchers", Store);
        _ = Count("etcd_grpc_proxy_events_coalescing_total", Proxy);
        foreach (string name in (string[])["cache_hits", "cache_keys", "cache_misses", "watchers_coalescing"])
        {
            _ = _registry.Gauge($"etcd_grpc_proxy_{name}_total", Proxy);
        }
    }

    private void RegisterStorage()
    {
        _ = (WalSync, WalWrite, WalBytes, BackendCommit, BackendSnapshot, BackendDefrag, DefragsInFlight, SnapshotSync);
        _ = (ReceivedDatabaseSync, ReceivedDatabaseSave, WholeHash, KeyHash, Ranges, Puts, Deletes, Txns, PutBytes);
        _ = (WatchEvents, LastCompaction, CompactionPause, IndexCompactionPause, CompactionTotal);
        _ = (SnapshotSave, SnapshotEncoding, CommitMerge, CommitFill, CommitWrite);
        _ = (WatchSend, WatchSendPerEvent, WatchControlSend, WatchProgressSend);
        RegisterUnused();
        _ = (LeasesGranted, LeasesRevoked, LeasesRenewed, LeaseTtls);
    }
}
