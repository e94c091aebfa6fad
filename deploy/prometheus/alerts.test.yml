# promtool test rules alerts.test.yml
# Each test lists all alerts that fire at a moment.
rule_files: [alerts.yml, backup-alerts.yml]
tests:
  - name: a healthy cluster and its backup raise no alert
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x90}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x90}
      - {series: 'quorate_stalled_since_seconds{job="etcd", instance="m1", part="disk"}', values: 0x90}
      - {series: 'quorate_mvcc_slow_read_seconds{job="etcd", instance="m1"}', values: 0x90}
      - {series: 'quorate_backup_saved_timestamp_seconds{job="etcd-backup", instance="b"}', values: 0+60x90}
      - {series: 'quorate_backup_base_timestamp_seconds{job="etcd-backup", instance="b"}', values: -86400x90}
      - {series: 'quorate_backup_failures_total{job="etcd-backup", instance="b", of="source"}', values: 0x70 3x20}
      - {series: 'quorate_backup_new_histories_total{job="etcd-backup", instance="b"}', values: 1x90}
      - {series: 'quorate_backup_unexpected_history{job="etcd-backup", instance="b"}', values: 0x90}
    promql_expr_test:
      - {expr: &firing 'count by (alertname, severity) (ALERTS{alertstate="firing"})', eval_time: 75m, exp_samples: []}
      - {expr: *firing, eval_time: 90m, exp_samples: []}

  - name: of several clusters under one job, two are wholly down
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", cluster="a", instance="m1"}', values: 1x10}
      - {series: 'up{job="etcd", cluster="b", instance="m1"}', values: 0x10}
      - {series: 'up{job="etcd", cluster="a", namespace="other", instance="m1"}', values: 0x10}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="EtcdMemberDown", severity="warning"}', value: 2}
          - {labels: '{alertname="EtcdAllMembersDown", severity="critical"}', value: 2}

  - name: members fail one after the other
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 0x20}
      - {series: 'up{job="etcd", instance="m2"}', values: 1x9 0x10}
      - {series: 'up{job="etcd", instance="m3"}', values: 1x9 0x10}
      - {series: 'up{job="etcd", instance="spare"}', values: 1x20}
      - {series: 'quorate_spare{job="etcd", instance="spare"}', values: 1x20}
      - {series: 'quorate_cluster_failure_tolerance{job="etcd", instance="m2"}', values: 0x9 stale}
      - {series: 'quorate_cluster_voters{job="etcd", instance="m2"}', values: 3x9 stale}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="EtcdMemberDown", severity="warning"}', value: 1}
          - {labels: '{alertname="EtcdCannotLoseMember", severity="warning"}', value: 1}
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="EtcdMemberDown", severity="warning"}', value: 1}
          - {labels: '{alertname="EtcdAllMembersDown", severity="critical"}', value: 1}

  - name: a database fills up, and its alarm outlasts the compaction; a member without a quota never alerts
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x30}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x30}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", instance="m1"}', values: 100x30}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd", instance="m1"}', values: 94x3 96x3 10x22}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", instance="m2"}', values: 0x30}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd", instance="m2"}', values: 96x30}
      - {series: 'quorate_cluster_concerns{job="etcd", instance="m1", kind="alarm"}', values: 0x6 1x23}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - expr: *firing
        eval_time: 5m
        exp_samples: [{labels: '{alertname="EtcdSpaceNearlyExhausted", severity="critical"}', value: 1}]
      - {expr: *firing, eval_time: 8m, exp_samples: [{labels: '{alertname="EtcdAlarmActive", severity="critical"}', value: 1}]}

  - name: nothing commits for a while, and later audit records are lost
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x80}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x80}
      - {series: 'quorate_cluster_concerns{job="etcd", instance="m1", kind="no_progress"}', values: 1x5 0x74}
      - {series: 'quorate_audit_records_lost_total{job="etcd", instance="m1"}', values: 0x9 7x70}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: [{labels: '{alertname="EtcdNoProgress", severity="critical"}', value: 1}]}
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="EtcdAuditRecordsLost", severity="warning"}', value: 1}]
      - {expr: *firing, eval_time: 75m, exp_samples: []}

  - name: elections interrupt a stall, and later the connections run out
    interval: 15s
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x80}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x80}
      - {series: 'quorate_cluster_concerns{job="etcd", instance="m1", kind="no_progress"}', values: 0 1 1 0 1 1 0 1 1 0 1 1 0x68}
      - {series: 'quorate_client_connections{job="etcd", instance="m1"}', values: 10x40 256x39}
      - {series: 'quorate_client_connections_limit{job="etcd", instance="m1"}', values: 256x80}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: [{labels: '{alertname="EtcdNoProgress", severity="critical"}', value: 1}]}
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="EtcdConnectionsExhausted", severity="critical"}', value: 1}]

  - name: a task fails for the first time, and again much later
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x100}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x100}
      - {series: 'quorate_task_failures_total{job="etcd", instance="m1", task="compaction"}', values: _x10 1x79 2x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples: &task [{labels: '{alertname="EtcdBackgroundTaskFails", severity="warning"}', value: 1}]
      - {expr: *firing, eval_time: 80m, exp_samples: []}
      - {expr: *firing, eval_time: 91m, exp_samples: *task}

  - name: the targets disappear from service discovery
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1 stale}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1 stale}
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="EtcdAllMembersDown", severity="critical"}', value: 1}
          - {labels: '{alertname="EtcdBackupDown", severity="critical"}', value: 1}

  - name: a disk hangs, a snapshot is read slowly, and the backup is stopped
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x20}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 0x20}
      - {series: 'quorate_stalled_since_seconds{job="etcd", instance="m1", part="disk"}', values: 0 50 0 170x17}
      - {series: 'quorate_mvcc_slow_read_seconds{job="etcd", instance="m1"}', values: 0+60x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="EtcdMemberStalled", severity="critical"}', value: 1}
          - {labels: '{alertname="EtcdSnapshotReaderSlow", severity="warning"}', value: 1}
          - {labels: '{alertname="EtcdBackupDown", severity="critical"}', value: 1}

  - name: the backup runs, but saves nothing, and then finds another cluster
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x70}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x70}
      - {series: 'quorate_backup_saved_timestamp_seconds{job="etcd-backup", instance="b"}', values: 60x70}
      - {series: 'quorate_backup_base_timestamp_seconds{job="etcd-backup", instance="b"}', values: -172800x70}
      - {series: 'quorate_backup_failures_total{job="etcd-backup", instance="b", of="disk"}', values: 0+6x70}
      - {series: 'quorate_backup_new_histories_total{job="etcd-backup", instance="b"}', values: 0x60 1x10}
      - {series: 'quorate_backup_unexpected_history{job="etcd-backup", instance="b"}', values: 0x60 1x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="EtcdBackupBehind", severity="critical"}', value: 1}
          - {labels: '{alertname="EtcdBackupSnapshotOld", severity="warning"}', value: 1}
          - {labels: '{alertname="EtcdBackupFails", severity="warning"}', value: 1}
          - {labels: '{alertname="EtcdBackupFollowsUnexpectedCluster", severity="critical"}', value: 1}
          - {labels: '{alertname="EtcdBackupHasGap", severity="warning"}', value: 1}

  - name: a short burst, lasting pressure, and then many idle streams
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x80}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x80}
      - {series: 'quorate_memory_budget_waits_total{job="etcd", instance="m1"}', values: 0 900x18 900+10x20 1100x39}
      - {series: 'quorate_memory_budget_limit_bytes{job="etcd", instance="m1"}', values: 100x80}
      - {series: 'quorate_memory_budget_used_bytes{job="etcd", instance="m1"}', values: 10x59 65x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 12m, exp_samples: []}
      - {expr: *firing, eval_time: 38m, exp_samples: [{labels: '{alertname="EtcdMemoryShort", severity="warning"}', value: 1}]}
      - {expr: *firing, eval_time: 55m, exp_samples: []}
      - {expr: *firing, eval_time: 75m, exp_samples: [{labels: '{alertname="EtcdMemoryShort", severity="warning"}', value: 1}]}

  - name: keys fill the memory, and are compacted
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x30}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x30}
      - {series: 'quorate_memory_data_limit_bytes{job="etcd", instance="m1"}', values: 100x30}
      - {series: 'quorate_memory_headroom_bytes{job="etcd", instance="m1"}', values: 25x9 15x9 60x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 8m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="EtcdMemoryFilling", severity="warning"}', value: 1}]}
      - {expr: *firing, eval_time: 25m, exp_samples: []}

  - name: the backup returns after a long outage, and cannot continue
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x160}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1 0x88 1x70}
      - {series: 'quorate_backup_new_histories_total{job="etcd-backup", instance="b"}', values: 0 _x89 1x70}
      - {series: 'process_start_time_seconds{job="etcd-backup", instance="b"}', values: 0 _x89 5390x70}
    promql_expr_test:
      - {expr: *firing, eval_time: 95m, exp_samples: [{labels: '{alertname="EtcdBackupHasGap", severity="warning"}', value: 1}]}
      - {expr: *firing, eval_time: 155m, exp_samples: []}

  - name: a CA nears its end, and TLS concerns follow; a self-issued certificate never alerts
    interval: 1m
    input_series:
      - {series: 'up{job="etcd", instance="m1"}', values: 1x60}
      - {series: 'up{job="etcd-backup", instance="b"}', values: 1x60}
      - {series: 'quorate_certificate_warning_timestamp_seconds{job="etcd", use="peer"}', values: 60x60}
      - {series: 'quorate_certificate_expiry_timestamp_seconds{job="etcd", use="peer"}', values: 60x60}
      - {series: 'quorate_certificate_warning_timestamp_seconds{job="etcd", use="peer_ca"}', values: 900x60}
      - {series: 'quorate_certificate_expiry_timestamp_seconds{job="etcd", use="peer_ca"}', values: 1800x60}
      - {series: 'quorate_cluster_concerns{job="etcd", kind="certificate_expiring"}', values: 0x30 1x30}
      - {series: 'quorate_cluster_concerns{job="etcd", kind="certificate_expired"}', values: 0x30 1x30}
      - {series: 'quorate_cluster_concerns{job="etcd", kind="tls_file_invalid"}', values: 0x30 1x30}
      - {series: 'quorate_cluster_concerns{job="etcd", kind="secret_rotation"}', values: 0x30 1x30}
      - {series: 'quorate_cluster_concerns{job="etcd", kind="secret_mismatch"}', values: 0x30 1x30}
      - {series: 'quorate_cluster_concerns{job="etcd", kind="unprotected"}', values: 0x30 1x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 25m
        exp_samples: [{labels: '{alertname="EtcdCertificateExpiring", severity="warning"}', value: 1}]
      - expr: *firing
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="EtcdCertificateExpiring", severity="warning"}', value: 1}
          - {labels: '{alertname="EtcdCertificateUnusable", severity="critical"}', value: 2}
          - {labels: '{alertname="EtcdMembersNeedAttention", severity="warning"}', value: 4}

  - name: the last spare is gone
    interval: 1m
    input_series:
      - {series: 'quorate_cluster_spares{job="etcd", instance="a"}', values: 0x5 1 0x30 1x30 0x30}
    promql_expr_test:
      - {expr: &spares 'count(ALERTS{alertname="EtcdLastSpareGone", alertstate="firing"})', eval_time: 35m, exp_samples: []}
      - {expr: *spares, eval_time: 95m, exp_samples: [{labels: '{}', value: 1}]}

  - name: a member has skipped an entry
    interval: 1m
    input_series:
      - {series: 'quorate_cluster_concerns{job="etcd", kind="entry_skipped"}', values: 0x5 1x5}
    promql_expr_test:
      - {expr: &skipped 'count(ALERTS{alertname="EtcdEntrySkipped", alertstate="firing"})', eval_time: 4m, exp_samples: []}
      - {expr: *skipped, eval_time: 7m, exp_samples: [{labels: '{}', value: 1}]}

  - name: a prefix stays at its limit, after one refused write that raises no alert
    interval: 1m
    input_series:
      - {series: 'quorate_cluster_concerns{job="etcd", kind="limit_reached"}', values: 1x3 0x5 1x10}
    promql_expr_test:
      - {expr: &full 'count(ALERTS{alertname="EtcdPrefixAtLimit", alertstate="firing"})', eval_time: 3m, exp_samples: []}
      - {expr: *full, eval_time: 16m, exp_samples: [{labels: '{}', value: 1}]}

  - name: only a slow link between voters raises an alert
    interval: 1m
    input_series:
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="m1", To="b2", le="0.2"}', values: 0x20}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="m1", To="b2", le="+Inf"}', values: 0+10x20}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="m1", To="d4", le="0.2"}', values: 0x20}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="m1", To="d4", le="+Inf"}', values: 0+10x20}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="r4", To="a1", le="0.2"}', values: 0x20}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd", instance="r4", To="a1", le="+Inf"}', values: 0+10x20}
      - {series: 'etcd_server_id{job="etcd", instance="m2", server_id="b2"}', values: 1x20}
      - {series: 'etcd_server_is_learner{job="etcd", instance="m2"}', values: 0x20}
      - {series: 'etcd_server_id{job="etcd", instance="r4", server_id="d4"}', values: 1x20}
      - {series: 'etcd_server_is_learner{job="etcd", instance="r4"}', values: 1x20}
    promql_expr_test:
      - expr: 'count by (To) (ALERTS{alertname="EtcdPeerSlow", alertstate="firing"})'
        eval_time: 18m
        exp_samples: [{labels: '{To="b2"}', value: 1}]
