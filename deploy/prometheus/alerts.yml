# Alerts for a cluster whose members are scraped at /metrics with the job "etcd".   promtool check rules alerts.yml
# Several clusters under that job need different values of the label "cluster" or "namespace".
# Critical means that users are hurt, or soon will be.
groups:
  - name: etcd
    rules:
      - alert: EtcdMemberDown
        expr: up{job="etcd"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/member-down.md
          summary: 'etcd member {{ $labels.instance }} does not respond'
          description: 'Look at its service and its log. The cluster continues while more than half of its voters run.'

      # The other critical alerts need a member that responds. A spare is none.
      - alert: EtcdAllMembersDown
        expr: >-
          max by (job, namespace, cluster) (0 * quorate_spare{job="etcd"} or on (job, namespace, cluster, instance) up{job="etcd"}) == 0
          or absent(up{job="etcd"})
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/member-down.md
          summary: 'No member of etcd cluster {{ or $labels.cluster $labels.job }} responds'
          description: 'All members are down, or Prometheus does not find or reach them. Look at their services and their logs.'

      - alert: EtcdCannotLoseMember
        expr: max by (job, namespace, cluster) (quorate_cluster_failure_tolerance{job="etcd"}) == 0 and max by (job, namespace, cluster) (quorate_cluster_voters{job="etcd"}) > 1
        for: 3m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/member-down.md
          summary: 'The members of etcd cluster {{ or $labels.cluster $labels.job }} say that it cannot lose another one'
          description: 'They count the voters that they are connected to, scraped or not. "etcdctl member status" says what to do.'

      - alert: EtcdMembersNeedAttention
        expr: max by (job, namespace, cluster, kind) (quorate_cluster_concerns{job="etcd", kind=~"member_down|never_started|other_cluster|even_voters|member_stalled|not_compacted|peer_unreachable|settings_differ|cannot_rejoin|join_waits|directory_replaced|certificate_expiring|tls_file_invalid|secret_rotation|unprotected|slow_disk|slow_link|quotas_differ|replacement_pending|zone_critical|log_stalled|other"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/needs-attention.md
          summary: 'etcd cluster {{ or $labels.cluster $labels.job }} needs attention: {{ $labels.kind }}'
          description: '"etcdctl member status" names the member and the command.'

      # A host that joins at once is a spare only for a moment, and does not count.
      - alert: EtcdLastSpareGone
        expr: >-
          max by (job, namespace, cluster) (quorate_cluster_spares{job="etcd"}) == 0
          and max by (job, namespace, cluster) (max_over_time(min_over_time(quorate_cluster_spares{job="etcd"}[15m])[1d:5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/needs-attention.md
          summary: 'etcd cluster {{ or $labels.cluster $labels.job }} has no spare left'
          description: 'No dead voter is replaced until another host starts. "etcdctl member status" shows the latest changes.'

      # Certificates that a member renews by itself have no warning period.
      - alert: EtcdCertificateExpiring
        expr: >-
          quorate_certificate_expiry_timestamp_seconds{job="etcd"}
          > (quorate_certificate_warning_timestamp_seconds{job="etcd"} < time())
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/expiring-certificate.md
          summary: 'Certificate {{ $labels.subject }} of {{ $labels.instance }} expires at {{ $value | humanizeTimestamp }}'
          description: '"etcdctl member status" names the file, and says how to renew it.'

      - alert: EtcdCertificateUnusable
        expr: max by (job, namespace, cluster, kind) (quorate_cluster_concerns{job="etcd", kind=~"certificate_expired|secret_mismatch"}) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/expiring-certificate.md
          summary: 'New TLS connections fail in etcd cluster {{ or $labels.cluster $labels.job }}: {{ $labels.kind }}'
          description: 'Open connections still work, so replace the certificate or the secret before you restart anything.'

      - alert: EtcdNoLeader
        expr: etcd_server_has_leader{job="etcd"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/lost-quorum.md
          summary: 'etcd member {{ $labels.instance }} has no leader'
          description: 'It serves no writes and no linearizable reads. Look at the network between the members.'

      # The elections of a cluster that cannot write interrupt the concern.
      - alert: EtcdNoProgress
        expr: max by (job, namespace, cluster) (avg_over_time(quorate_cluster_concerns{job="etcd", kind="no_progress"}[2m])) > 0.4
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/slow-writes.md
          summary: 'etcd cluster {{ or $labels.cluster $labels.job }} has a leader, but completes no writes'
          description: '"etcdctl member status" names the stalled members. Look at their disks and the network between them.'

      # A blocked log hurts users too, because the member fails its readiness probe.
      - alert: EtcdMemberStalled
        expr: quorate_stalled_since_seconds{job="etcd"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/slow-writes.md
          summary: 'etcd member {{ $labels.instance }} is stalled: {{ $labels.part }}'
          description: '"etcdctl member status" names the stage and the remedy. A restart helps only if /livez fails.'

      - alert: EtcdSnapshotReaderSlow
        expr: quorate_mvcc_slow_read_seconds{job="etcd"} > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/overload.md
          summary: 'A client of etcd member {{ $labels.instance }} receives a snapshot or a response slowly'
          description: 'The member keeps an old state of its database until the client is done.'

      - alert: EtcdMemberDiverged
        expr: quorate_diverged{job="etcd"} == 1
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/diverged-member.md
          summary: 'The keys of etcd member {{ $labels.instance }} differ from those of a majority'
          description: 'It serves no clients. Its log says since which revision. Stop it, keep a copy of its data directory, and run etcdctl member replace.'

      - alert: EtcdEntrySkipped
        expr: max by (job, namespace, cluster) (quorate_cluster_concerns{job="etcd", kind="entry_skipped"}) > 0
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/diverged-member.md
          summary: 'A member of etcd cluster {{ or $labels.cluster $labels.job }} has skipped a log entry that it cannot read'
          description: 'It may lack a write. "etcdctl member status" names the member.'

      - alert: EtcdMembersDiffer
        expr: quorate_divergence_differing_peers{job="etcd"} > 0
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/diverged-member.md
          summary: 'The keys of etcd member {{ $labels.instance }} differ from those of a peer'
          description: 'Both keep serving, so responses depend on the member. etcdctl endpoint status names the peer and the revision.'

      - alert: EtcdLeaderChangesOften
        expr: increase(etcd_server_leader_changes_seen_total{job="etcd"}[15m]) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/slow-writes.md
          summary: 'etcd member {{ $labels.instance }} saw {{ $value | humanize }} leaders in 15 minutes'
          description: 'Slow disks, a network that loses packets or a host without CPU time do this.'

      - alert: EtcdProposalsFail
        expr: rate(etcd_server_proposals_failed_total{job="etcd"}[15m]) > 0.01
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/slow-writes.md
          summary: 'etcd member {{ $labels.instance }} loses proposals'
          description: 'Writes time out or are refused during elections.'

      - alert: EtcdApplyBehind
        expr: etcd_server_proposals_committed_total{job="etcd"} - etcd_server_proposals_applied_total{job="etcd"} > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/slow-writes.md
          summary: 'etcd member {{ $labels.instance }} is {{ $value | humanize }} entries behind'
          description: 'At 5000 it refuses writes.'

      - alert: EtcdDiskSyncSlow
        expr: histogram_quantile(0.99, sum by (job, namespace, cluster, instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/slow-writes.md
          summary: 'Syncing the log of etcd member {{ $labels.instance }} takes {{ $value | humanizeDuration }}'
          description: 'Every write waits for it. Give the log a disk of its own (--wal-dir), or a faster one.'

      - alert: EtcdDatabaseCommitSlow
        expr: histogram_quantile(0.99, sum by (job, namespace, cluster, instance, le) (rate(etcd_disk_backend_commit_duration_seconds_bucket{job="etcd"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/slow-writes.md
          summary: 'Committing the database of etcd member {{ $labels.instance }} takes {{ $value | humanizeDuration }}'

      # No write waits for a learner, and a replica may be far away.
      - alert: EtcdPeerSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, namespace, cluster, instance, To, le) (rate(etcd_network_peer_round_trip_time_seconds_bucket{job="etcd"}[5m]))) > 0.15
          unless on (job, namespace, cluster, instance) etcd_server_is_learner{job="etcd"} == 1
          unless on (job, namespace, cluster, To) label_replace(etcd_server_id{job="etcd"} and on (job, namespace, cluster, instance) etcd_server_is_learner{job="etcd"} == 1, "To", "$1", "server_id", "(.+)")
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/slow-writes.md
          summary: 'The round trip from etcd member {{ $labels.instance }} to {{ $labels.To }} takes {{ $value | humanizeDuration }}'

      - alert: EtcdSpaceLow
        expr: etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes{job="etcd"} > 0.8 and etcd_server_quota_backend_bytes{job="etcd"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/full-database.md
          summary: 'The database of etcd member {{ $labels.instance }} has reached {{ $value | humanizePercentage }} of its quota'
          description: 'When it is full, only reads and deletions continue. Compact the revision history, or raise --quota-backend-bytes on all members.'

      - alert: EtcdSpaceNearlyExhausted
        expr: etcd_mvcc_db_total_size_in_bytes{job="etcd"} / (etcd_server_quota_backend_bytes{job="etcd"} > 0) > 0.95
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/full-database.md
          summary: 'The database of etcd member {{ $labels.instance }} has reached {{ $value | humanizePercentage }} of its quota'
          description: 'Writes stop at the quota. Compact the revision history now, or raise --quota-backend-bytes on all members.'

      - alert: EtcdAlarmActive
        expr: max by (job, namespace, cluster) (quorate_cluster_concerns{job="etcd", kind="alarm"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/full-database.md
          summary: 'etcd cluster {{ or $labels.cluster $labels.job }} refuses writes because of an alarm'
          description: '"etcdctl member status" names the alarm and the remedy: NOSPACE for a full database or disk, or CORRUPT.'

      - alert: EtcdPrefixAtLimit
        expr: max by (job, namespace, cluster) (quorate_cluster_concerns{job="etcd", kind="limit_reached"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/needs-attention.md
          summary: 'A prefix or a user in etcd cluster {{ or $labels.cluster $labels.job }} is at its limit'
          description: 'Its calls are refused. "etcdctl member status" names it to root and observers, with the remedy.'

      - alert: EtcdAuditRecordsLost
        expr: increase(quorate_audit_records_lost_total{job="etcd"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/lost-audit-records.md
          summary: 'etcd member {{ $labels.instance }} has lost audit records in the last hour'
          description: 'Calls are still served, but not recorded. Look at the disk or the reader of --audit-log.'

      # A task has no series before its first failure, which increase() would miss.
      - alert: EtcdBackgroundTaskFails
        expr: >-
          increase(quorate_task_failures_total{job="etcd"}[1h]) > 0
          or (quorate_task_failures_total{job="etcd"} > 0 unless last_over_time(quorate_task_failures_total{job="etcd"}[1h] offset 1h))
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/failing-task.md
          summary: 'The task {{ $labels.task }} of etcd member {{ $labels.instance }} has failed in the last hour'
          description: 'The member keeps running. Its log has the error under "background task failed".'

      - alert: EtcdConnectionsExhausted
        expr: quorate_client_connections{job="etcd"} / quorate_client_connections_limit{job="etcd"} > 0.95
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/overload.md
          summary: 'etcd member {{ $labels.instance }} has no room for more client connections'
          description: 'New clients wait. Look for leaked connections, or raise the limits of memory and open files.'

      - alert: EtcdMemoryShort
        expr: >-
          rate(quorate_memory_budget_waits_total{job="etcd"}[2m]) > 0
          or quorate_memory_budget_used_bytes{job="etcd"} / quorate_memory_budget_limit_bytes{job="etcd"} > 0.6
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/overload.md
          summary: 'etcd member {{ $labels.instance }} is short of memory for its clients'
          description: 'Calls wait, and new streams may soon be refused. Give the member more memory, or raise --memory-bytes.'

      - alert: EtcdMemoryFilling
        expr: min by (job, namespace, cluster) (quorate_memory_headroom_bytes{job="etcd"} / quorate_memory_data_limit_bytes{job="etcd"}) < 0.2
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/full-memory.md
          summary: 'A member of etcd cluster {{ or $labels.cluster $labels.job }} has little memory left for keys and leases'
          description: 'When none is left, it stops, or writes are refused. Compact, delete keys, or give it more memory.'

      - alert: EtcdDiskLow
        expr: quorate_disk_free_bytes{job="etcd"} < 256 * 1024 * 1024
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/full-disk.md
          summary: 'The disk of etcd member {{ $labels.instance }} has only {{ $value | humanize1024 }}B free'
          description: 'When it is full, writes stop, or this member does. Free some space, or compact the revision history.'

      - alert: EtcdRequestsFail
        expr: >-
          sum by (job, namespace, cluster, instance, grpc_service, grpc_method) (rate(grpc_server_handled_total{job="etcd", grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          / sum by (job, namespace, cluster, instance, grpc_service, grpc_method) (rate(grpc_server_handled_total{job="etcd"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/overload.md
          summary: '{{ $value | humanizePercentage }} of the calls {{ $labels.grpc_method }} at etcd member {{ $labels.instance }} fail'

      - alert: EtcdFileDescriptorsLow
        expr: process_open_fds{job="etcd"} / process_max_fds{job="etcd"} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/overload.md
          summary: 'etcd member {{ $labels.instance }} has {{ $value | humanizePercentage }} of its file descriptors open'
