# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# Made from rules.yaml: go test ./test/monitoring -run TestManifests -update
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: keelson
  namespace: monitoring
spec:
  groups:
  - name: keelson
    rules:
    - alert: KeelsonQuorumLost
      expr: max by (cluster, namespace, job) (etcd_server_has_leader) == 0
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: '{{ $labels.job }} has no leader: writes are blocked.'
        runbook: docs/monitoring.md#keelsonquorumlost

    - alert: KeelsonQuorumAtRisk
      # The leader exports these metrics for all members. Learners do not vote.
      expr: |-
        count by (cluster, namespace, job) (keelson_raft_member_active == 1 and keelson_raft_member_learner == 0)
          - floor(count by (cluster, namespace, job) (keelson_raft_member_learner == 0) / 2) == 1
        and on (cluster, namespace, job) (keelson_raft_member_active == 0 and keelson_raft_member_learner == 0)
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: 'At least one voting member of {{ $labels.job }} is down. If another member fails, all writes stop.'
        runbook: docs/monitoring.md#keelsonquorumatrisk

    - alert: KeelsonMemberBehind
      # The leader keeps 5000 entries for members that are behind. KeelsonQuorumAtRisk covers members that are down.
      expr: |-
        max by (cluster, namespace, job, member) (keelson_raft_member_lag_entries and keelson_raft_member_active == 1) > 5000
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'Member {{ $labels.member }} of {{ $labels.job }} is {{ $value | humanize }} entries behind the leader.'
        runbook: docs/monitoring.md#keelsonmemberbehind

    - alert: KeelsonMemberWaits
      expr: keelson_auto_join_waiting == 1 or keelson_start_waiting == 1
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.instance }} ({{ $labels.job }}) is waiting to start or to be promoted. Run keelsonctl doctor to see why.'
        runbook: docs/monitoring.md#keelsonmemberwaits

    - alert: KeelsonMemberWasDamaged
      expr: keelson_damaged_directories > 0
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.instance }} ({{ $labels.job }}) has found corrupt files and moved them aside.'
        runbook: docs/monitoring.md#keelsonmemberwasdamaged

    - alert: KeelsonStoreDamaged
      expr: keelson_store_damaged == 1
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: 'The store of {{ $labels.instance }} ({{ $labels.job }}) is corrupt or unreadable on disk.'
        runbook: docs/monitoring.md#keelsonstoredamaged

    - alert: KeelsonMemberSick
      # A corrupt store and a lost quorum have their own alerts.
      expr: |-
        keelson_member_sick{cause!="corrupt"} == 1
        and on (cluster, namespace, job) etcd_server_has_leader == 1
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.instance }} ({{ $labels.job }}) is running but unhealthy (cause: {{ $labels.cause }}).'
        runbook: docs/monitoring.md#keelsonmembersick

    - alert: KeelsonWritesRefused
      # The last condition detects a hung disk: writes are pending, but no sync finishes.
      expr: |-
        max by (cluster, namespace, job) (etcd_debugging_server_alarms{alarm_type="NOSPACE"}) == 1
        or max by (cluster, namespace, job) (keelson_disk_reserve_reached) == 1
        or max by (cluster, namespace, job) (keelson_raft_log_failing) == 1
        or max by (cluster, namespace, job) (
          rate(etcd_disk_wal_fsync_duration_seconds_count[2m]) == 0 and etcd_server_proposals_pending > 0 and etcd_server_has_leader == 1)
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: '{{ $labels.job }} is rejecting writes: the quota is reached, or a disk is full or failing.'
        runbook: docs/monitoring.md#keelsonwritesrefused

    - alert: KeelsonMembersDiffer
      expr: max by (cluster, namespace, job, server_id) (etcd_debugging_server_alarms{alarm_type="CORRUPT"}) == 1
      labels:
        severity: critical
      annotations:
        summary: 'The data of member {{ $labels.server_id }} of {{ $labels.job }} differs from the other members. All writes are rejected.'
        runbook: docs/monitoring.md#keelsonmembersdiffer

    - alert: KeelsonQuotaFillsUp
      # The value is the time in seconds until the quota is reached, at the average growth rate of the last six hours. The last
      # condition excludes a new member, whose store starts empty and then receives all data, which would look like growth.
      expr: |-
        clamp_min((etcd_server_quota_backend_bytes > 0) - etcd_mvcc_db_total_size_in_use_in_bytes, 0)
          / (deriv(etcd_mvcc_db_total_size_in_use_in_bytes[6h]) > 0) < 24 * 3600
        and etcd_mvcc_db_total_size_in_use_in_bytes > 0.5 * etcd_server_quota_backend_bytes
        and min_over_time(etcd_mvcc_db_total_size_in_use_in_bytes[6h]) > 1e6
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'The quota of {{ $labels.instance }} ({{ $labels.job }}) will be reached in {{ $value | humanizeDuration }} at the current growth rate.'
        runbook: docs/monitoring.md#keelsonquotafillsup

    - alert: KeelsonQuotaCulprit
      # The metric exists only at 80 % of the quota or more. The cause is not a label of the alert, because the alert would
      # restart whenever the cause changes.
      expr: max by (cluster, namespace, job, culprit) (max_over_time(keelson_quota_culprit_bytes{kind="quota"}[1m]))
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.job }} is near its quota. The store is being filled by {{ $labels.culprit }}, with {{ $value | humanize1024 }}B.'
        description: Run keelsonctl top or keelsonctl doctor to see the namespace, the writers, and what to do.
        runbook: docs/monitoring.md#keelsonquotaculprit

    - alert: KeelsonLimitNearlyReached
      # The metric exists only at 80 % of a limit or more.
      expr: max by (cluster, namespace, job, culprit) (max_over_time(keelson_quota_culprit_bytes{kind="limit"}[1m]))
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.culprit }} in {{ $labels.job }} is near its limit, with {{ $value | humanize1024 }}B.'
        description: Run keelsonctl top or keelsonctl doctor to see the writers, and what to do.
        runbook: docs/monitoring.md#keelsonlimitnearlyreached

    - alert: KeelsonHotObject
      expr: max by (cluster, namespace, job, resource) (max_over_time(keelson_hot_object_writes_per_second[1m]))
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: 'One of the {{ $labels.resource }} in {{ $labels.job }} is being rewritten {{ $value | humanize }} times a second.'
        description: Run keelsonctl top or keelsonctl doctor to see the object, its writers, and what to do.
        runbook: docs/monitoring.md#keelsonhotobject

    - alert: KeelsonHistoryShort
      # The metric exists only while the history is full. The commands read the member that reaches back furthest.
      expr: time() - min by (cluster, namespace, job, resource) (keelson_history_crowded_since_timestamp_seconds) < 3 * 3600
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: 'The object history of {{ $labels.job }} is full, and has the {{ $labels.resource }} of only the last {{ $value | humanizeDuration }}.'
        runbook: docs/monitoring.md#keelsonhistoryshort

    - alert: KeelsonSyncSlow
      expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.1
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: '1% of disk syncs on {{ $labels.instance }} ({{ $labels.job }}) take longer than {{ $value | humanizeDuration }}.'
        runbook: docs/monitoring.md#keelsonsyncslow

    - alert: KeelsonWriterBehind
      # The threshold is half of the backlog at which new writes must wait for SQLite.
      expr: |-
        keelson_store_writer_backlog_bytes > 0.5 * keelson_store_writer_backlog_limit_bytes
        or keelson_store_writer_backlog_bytes and keelson_store_writer_failing == 1
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: '{{ $value | humanize1024 }}B on {{ $labels.instance }} ({{ $labels.job }}) is waiting to be written to SQLite.'
        runbook: docs/monitoring.md#keelsonwriterbehind

    - alert: KeelsonLargeWritesRefused
      # Write pacing keeps the backlog short, so an overload may not trigger KeelsonWriterBehind.
      expr: rate(keelson_write_pacing_refused_total[3m]) > 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.instance }} ({{ $labels.job }}) is rejecting large writes, because the disks or the links between members are overloaded.'
        runbook: docs/monitoring.md#keelsonlargewritesrefused

    - alert: KeelsonCompactionBehind
      expr: keelson_store_compacting == 1
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: 'Compaction on {{ $labels.instance }} ({{ $labels.job }}) has not caught up for half an hour.'
        runbook: docs/monitoring.md#keelsoncompactionbehind

    - alert: KeelsonFileHeldOpen
      expr: keelson_store_wal_bytes and keelson_store_wal_readers > 0
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: 'Another process on {{ $labels.instance }} ({{ $labels.job }}) is holding a read on the database. keelson.db-wal has grown to {{ $value | humanize1024 }}B.'
        runbook: docs/monitoring.md#keelsonfileheldopen

    - alert: KeelsonBackupOverdue
      expr: max by (cluster, namespace, job) (keelson_snapshot_due_timestamp_seconds) < time()
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: 'The scheduled snapshot of {{ $labels.job }} is an hour late.'
        runbook: docs/monitoring.md#keelsonbackupoverdue

    - alert: KeelsonBackupLost
      expr: keelson_snapshot_lost == 1
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: 'The backups of {{ $labels.instance }} have stopped or disappeared ({{ $labels.cause }}).'
        runbook: docs/monitoring.md#keelsonbackuplost

    - alert: KeelsonBackupNotShared
      # Only followers export the metric, and they need a minute to compare again after a leader change.
      expr: min by (cluster, namespace, job) (min_over_time(keelson_snapshot_location_shared[5m])) == 0
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'The members of {{ $labels.job }} do not share a backup location, so only the leader has current backups.'
        runbook: docs/monitoring.md#keelsonbackupnotshared

    - alert: KeelsonBackupMissing
      # Only members with a snapshot schedule export the second metric.
      expr: |-
        group by (cluster, namespace, job) (keelson_build_info)
          unless group by (cluster, namespace, job) (keelson_snapshot_due_timestamp_seconds)
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: 'No member of {{ $labels.job }} has a snapshot schedule.'
        runbook: docs/monitoring.md#keelsonbackupmissing

    - alert: KeelsonBackupLogLate
      # Every member with --snapshot-log-interval exports both metrics, so the alert also fires if no member archives the WAL.
      expr: |-
        time() - max by (cluster, namespace, job) (keelson_snapshot_log_complete_timestamp_seconds)
          > 120 + 3 * max by (cluster, namespace, job) (keelson_snapshot_log_interval_seconds)
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: 'WAL archiving of {{ $labels.job }} has stopped, so a restore would lose the latest writes.'
        runbook: docs/monitoring.md#keelsonbackuploglate

    - alert: KeelsonBackupLogGap
      # increase() would miss a gap that a member counts before its first scrape.
      expr: |-
        keelson_snapshot_log_gaps_total > 0
          unless (keelson_snapshot_log_gaps_total offset 1h > 0 and changes(keelson_snapshot_log_gaps_total[1h]) == 0)
      labels:
        severity: warning
      annotations:
        summary: 'The WAL archive of {{ $labels.job }} has a gap, in which point-in-time recovery is impossible.'
        runbook: docs/monitoring.md#keelsonbackuploggap

    - alert: KeelsonBackupLogForked
      expr: |-
        keelson_snapshot_log_forks_total > 0
          unless (keelson_snapshot_log_forks_total offset 1h > 0 and changes(keelson_snapshot_log_forks_total[1h]) == 0)
      labels:
        severity: critical
      annotations:
        summary: 'The WAL archive of {{ $labels.job }} has forked. A clone uses the same backup location, or the cluster started from an older disk.'
        runbook: docs/monitoring.md#keelsonbackuplogforked

    - alert: KeelsonSecondCluster
      # A new leader needs a minute to find the other cluster again.
      expr: max by (cluster, namespace, job, timeline, members, backups) (max_over_time(keelson_snapshot_log_side_revision{side="other"}[5m]))
      labels:
        severity: critical
      annotations:
        summary: 'Split brain: {{ $labels.job }} and another cluster have both served clients, and share a backup location.'
        description: >-
          Run keelsonctl doctor, and choose which cluster to keep. The other cluster has the members {{ $labels.members }}, and has written up to
          revision {{ printf "%.0f" $value }}. To discard those writes, stop the other cluster, and run:
          keelsonctl snapshot prune {{ $labels.backups }} --drop-log {{ $labels.timeline }}
        runbook: docs/monitoring.md#keelsonsecondcluster

    - alert: KeelsonBackupAmbiguous
      # A new leader needs a minute to find the timeline again.
      expr: max by (cluster, namespace, job) (max_over_time(keelson_snapshot_log_rivals[5m])) > 0
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: 'A restore of the latest backup of {{ $labels.job }} would be refused.'
        runbook: docs/monitoring.md#keelsonbackupambiguous

    - alert: KeelsonBackupRehearsalFailed
      # Only the newest result counts, because a member that can't read the backup location keeps exporting an old result.
      expr: |-
        max by (cluster, namespace, job) (
          keelson_snapshot_rehearsal_timestamp_seconds and keelson_snapshot_rehearsal_success == 0
        ) == max by (cluster, namespace, job) (keelson_snapshot_rehearsal_timestamp_seconds)
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: 'The last restore rehearsal of {{ $labels.job }} has failed.'
        runbook: docs/monitoring.md#keelsonbackuprehearsalfailed

    - alert: KeelsonBackupRehearsalOverdue
      # The metric has no series before the first rehearsal.
      expr: time() - max by (cluster, namespace, job) (keelson_snapshot_rehearsal_timestamp_seconds) > 48 * 3600
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: 'No restore of {{ $labels.job }} has been rehearsed in the last two days.'
        runbook: docs/monitoring.md#keelsonbackuprehearsaloverdue

    - alert: KeelsonCertificateExpires
      expr: keelson_tls_certificate_expiry_timestamp_seconds - time() < 14 * 24 * 3600
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'A certificate of {{ $labels.instance }} ({{ $labels.job }}) expires in {{ $value | humanizeDuration }}: {{ $labels.file }}'
        runbook: docs/monitoring.md#keelsoncertificateexpires

    - alert: KeelsonCertificateExpires
      expr: keelson_tls_certificate_expiry_timestamp_seconds - time() < 2 * 24 * 3600
      for: 15m
      labels:
        severity: critical
      annotations:
        summary: 'A certificate of {{ $labels.instance }} ({{ $labels.job }}) expires in {{ $value | humanizeDuration }}: {{ $labels.file }}'
        runbook: docs/monitoring.md#keelsoncertificateexpires
