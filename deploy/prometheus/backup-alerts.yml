# Alerts for "etcdutl backup run", whose --metrics-addr is scraped with the job "etcd-backup".
groups:
  - name: etcd-backup
    rules:
      - alert: EtcdBackupDown
        expr: up{job="etcd-backup"} == 0 or absent(up{job="etcd-backup"})
        for: 10m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/failing-backup.md
          summary: 'The etcd backup does not respond'
          description: 'Look at its service and its log. Changes that the cluster compacts before it is back cannot be restored.'

      # The metric is 0 until the first snapshot is saved, so a backup that has never worked fires too.
      - alert: EtcdBackupBehind
        expr: time() - quorate_backup_saved_timestamp_seconds{job="etcd-backup"} > 300
        for: 10m
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/failing-backup.md
          summary: 'etcd backup {{ $labels.instance }} saves no changes'
          description: 'A restore would lose the latest writes. Its log says whether the cluster or the storage is at fault.'

      - alert: EtcdBackupFollowsUnexpectedCluster
        expr: quorate_backup_unexpected_history{job="etcd-backup"} == 1
        labels: {severity: critical}
        annotations:
          runbook: docs/operations/runbooks/failing-backup.md
          summary: 'The cluster of etcd backup {{ $labels.instance }} has lost its data, or was replaced'
          description: 'Restore the earlier series in "etcdutl backup list". If the change was intended, run "etcdutl backup accept".'

      # Twice the default of --base-interval.
      - alert: EtcdBackupSnapshotOld
        expr: time() - quorate_backup_base_timestamp_seconds{job="etcd-backup"} > 2 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/failing-backup.md
          summary: 'etcd backup {{ $labels.instance }} has taken no snapshot for two days'
          description: 'A restore takes longer each day, and old files cannot be deleted. Its log has the reason.'

      - alert: EtcdBackupFails
        expr: increase(quorate_backup_failures_total{job="etcd-backup"}[10m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/failing-backup.md
          summary: 'etcd backup {{ $labels.instance }} keeps failing: {{ $labels.of }}'
          description: 'It retries after each failure. Its log has the reasons.'

      # After a restart, the counter has risen before it is first scraped.
      - alert: EtcdBackupHasGap
        expr: >-
          increase(quorate_backup_new_histories_total{job="etcd-backup"}[1h]) > 0
          or (quorate_backup_new_histories_total{job="etcd-backup"} > 0 and time() - process_start_time_seconds{job="etcd-backup"} < 3600)
        labels: {severity: warning}
        annotations:
          runbook: docs/operations/runbooks/failing-backup.md
          summary: 'etcd backup {{ $labels.instance }} could not continue, and has started a new series'
          description: 'Some moments cannot be restored. "etcdutl backup list" shows which can.'
