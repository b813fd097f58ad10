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
        summary: '{{ $labels.job }} has no leader: all writes wait.'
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
        summary: 'Voting members of {{ $labels.job }} are down. If one more fails, all writes stop.'
        runbook: docs/monitoring.md#keelsonquorumatrisk

    - alert: KeelsonMemberBehind
      # The leader keeps 5000 entries for members that are behind. For a member that is down there is KeelsonQuorumAtRisk.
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
        summary: '{{ $labels.instance }} ({{ $labels.job }}) waits at its start, or for its vote. keelsonctl doctor says why.'
        runbook: docs/monitoring.md#keelsonmemberwaits

    - alert: KeelsonMemberWasDamaged
      expr: keelson_damaged_directories > 0
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.instance }} ({{ $labels.job }}) has moved damaged files aside.'
        runbook: docs/monitoring.md#keelsonmemberwasdamaged

    - alert: KeelsonStoreDamaged
      expr: keelson_store_damaged == 1
      for: 1m
      labels:
        severity: critical
      annotations:
        summary: 'The store of {{ $labels.instance }} ({{ $labels.job }}) is damaged on its disk.'
        runbook: docs/monitoring.md#keelsonstoredamaged

    - alert: KeelsonMemberSick
      # A corrupt store and a lost quorum have alerts of their own.
      expr: |-
        keelson_member_sick{cause!="corrupt"} == 1
        and on (cluster, namespace, job) etcd_server_has_leader == 1
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.instance }} ({{ $labels.job }}) is sick: {{ $labels.cause }}.'
        runbook: docs/monitoring.md#keelsonmembersick

    - alert: KeelsonWritesRefused
      # The last part is for a disk that hangs: writes wait, and no sync ends.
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
        summary: '{{ $labels.job }} refuses writes: the quota is reached, or a disk is full or failing.'
        runbook: docs/monitoring.md#keelsonwritesrefused

    - alert: KeelsonMembersDiffer
      expr: max by (cluster, namespace, job, server_id) (etcd_debugging_server_alarms{alarm_type="CORRUPT"}) == 1
      labels:
        severity: critical
      annotations:
        summary: 'The data of member {{ $labels.server_id }} of {{ $labels.job }} differ from the others. All writes are refused.'
        runbook: docs/monitoring.md#keelsonmembersdiffer

    - alert: KeelsonQuotaFillsUp
      # The time in seconds until the quota is reached, at the average rate of six hours. The last part is for a new member: its
      # store is empty at first, and the data that it then receives are no growth.
      expr: |-
        clamp_min((etcd_server_quota_backend_bytes > 0) - etcd_mvcc_db_total_size_in_use_in_bytes, 0)
          / (deriv(etcd_mvcc_db_total_size_in_use_in_bytes[6h]) > 0) < 24 * 3600
        and etcd_mvcc_db_total_size_in_use_in_bytes > 0.5 * etcd_server_quota_backend_bytes
        and min_over_time(etcd_mvcc_db_total_size_in_use_in_bytes[6h]) > 1e6
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: 'The quota of {{ $labels.instance }} ({{ $labels.job }}) is full in {{ $value | humanizeDuration }} at the present rate.'
        runbook: docs/monitoring.md#keelsonquotafillsup

    - alert: KeelsonQuotaCulprit
      # The metric exists from 80 % of the quota on. The cause and the managers are no labels of the alert: it would start
      # again whenever they change.
      expr: max by (cluster, namespace, job, culprit) (max_over_time(keelson_quota_culprit_bytes{kind="quota"}[1m]))
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.job }} is near its quota. It is filled by {{ $labels.culprit }}, with {{ $value | humanize1024 }}B.'
        description: >-
          {{ range printf "topk(1, last_over_time(keelson_quota_culprit_bytes{cluster=%q,namespace=%q,job=%q,culprit=%q}[1m]))"
          $labels.cluster $labels.namespace $labels.job $labels.culprit | query }}
          {{- with .Labels.managers }}Written by {{ . }}. {{ end }}
          {{- if eq .Labels.cause "history" }}Stop what rewrites these objects. Compactions then free the space.
          {{- else }}Stop what creates these objects, and delete those that are not needed.{{ end }}{{ end }}
        runbook: docs/monitoring.md#keelsonquotaculprit

    - alert: KeelsonLimitNearlyReached
      # The metric exists from 80 % of a limit on.
      expr: max by (cluster, namespace, job, culprit) (max_over_time(keelson_quota_culprit_bytes{kind="limit"}[1m]))
      for: 1m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.culprit }} in {{ $labels.job }} is near its limit, with {{ $value | humanize1024 }}B.'
        description: >-
          {{ range printf "topk(1, last_over_time(keelson_quota_culprit_bytes{cluster=%q,namespace=%q,job=%q,culprit=%q}[1m]))"
          $labels.cluster $labels.namespace $labels.job $labels.culprit | query }}
          {{- with .Labels.managers }}Written by {{ . }}. {{ end }}
          {{- if eq .Labels.cause "history" }}Stop what rewrites these objects. Compactions then free the space.
          {{- else }}Stop what creates these objects, and delete those that are not needed.{{ end }}{{ end }}
        runbook: docs/monitoring.md#keelsonlimitnearlyreached

    - alert: KeelsonHotObject
      expr: max by (cluster, namespace, job, object) (max_over_time(keelson_hot_object_writes_per_second[1m]))
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.object }} of {{ $labels.job }} is rewritten {{ $value | humanize }} times a second.'
        description: >-
          {{ range printf "topk(1, last_over_time(keelson_hot_object_writes_per_second{cluster=%q,namespace=%q,job=%q,object=%q}[1m]))"
          $labels.cluster $labels.namespace $labels.job $labels.object | query }}
          {{- with .Labels.managers }}Written by {{ . }}. {{ end }}{{ end -}}
          Stop the controller that loops, or one of two that undo each other's changes.
        runbook: docs/monitoring.md#keelsonhotobject

    - alert: KeelsonSyncSlow
      expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.1
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: 'One of 100 disk syncs on {{ $labels.instance }} ({{ $labels.job }}) takes longer than {{ $value | humanizeDuration }}.'
        runbook: docs/monitoring.md#keelsonsyncslow

    - alert: KeelsonWriterBehind
      # Half of the bound at which writes wait for SQLite.
      expr: |-
        keelson_store_writer_backlog_bytes > 0.5 * keelson_store_writer_backlog_limit_bytes
        or keelson_store_writer_backlog_bytes and keelson_store_writer_failing == 1
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: '{{ $value | humanize1024 }}B on {{ $labels.instance }} ({{ $labels.job }}) wait to be written to SQLite.'
        runbook: docs/monitoring.md#keelsonwriterbehind

    - alert: KeelsonLargeWritesRefused
      # Write pacing keeps the backlog short, so an overload may not show in the alert above.
      expr: rate(keelson_write_pacing_refused_total[3m]) > 0
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: '{{ $labels.instance }} ({{ $labels.job }}) refuses large writes, because the disks or the peer links are overloaded.'
        runbook: docs/monitoring.md#keelsonlargewritesrefused

    - alert: KeelsonCompactionBehind
      expr: keelson_store_compacting == 1
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: 'For half an hour, {{ $labels.instance }} ({{ $labels.job }}) has had compacted revisions to delete.'
        runbook: docs/monitoring.md#keelsoncompactionbehind

    - alert: KeelsonFileHeldOpen
      expr: keelson_store_wal_bytes and keelson_store_wal_readers > 0
      for: 10m
      labels:
        severity: warning
      annotations:
        summary: 'Another process on {{ $labels.instance }} ({{ $labels.job }}) reads the database. Its -wal file has grown to {{ $value | humanize1024 }}B.'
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
        summary: 'The backups of {{ $labels.instance }} have ended or vanished ({{ $labels.cause }}).'
        runbook: docs/monitoring.md#keelsonbackuplost

    - alert: KeelsonBackupMissing
      # Only members with a schedule have the second metric.
      expr: |-
        group by (cluster, namespace, job) (keelson_build_info)
          unless group by (cluster, namespace, job) (keelson_snapshot_due_timestamp_seconds)
      for: 1h
      labels:
        severity: warning
      annotations:
        summary: 'No member of {{ $labels.job }} has a schedule for snapshots.'
        runbook: docs/monitoring.md#keelsonbackupmissing

    - alert: KeelsonBackupLogLate
      # Every member with the flag has both metrics, so the alert also fires if none of them stores the log.
      expr: |-
        time() - max by (cluster, namespace, job) (keelson_snapshot_log_complete_timestamp_seconds)
          > 120 + 3 * max by (cluster, namespace, job) (keelson_snapshot_log_interval_seconds)
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: 'The newest writes of {{ $labels.job }} cannot be restored.'
        runbook: docs/monitoring.md#keelsonbackuploglate

    - alert: KeelsonBackupLogGap
      # A member may count before its first scrape, which increase() would miss.
      expr: |-
        keelson_snapshot_log_gaps_total > 0
          unless (keelson_snapshot_log_gaps_total offset 1h > 0 and changes(keelson_snapshot_log_gaps_total[1h]) == 0)
      labels:
        severity: warning
      annotations:
        summary: 'The stored log of {{ $labels.job }} has a gap.'
        runbook: docs/monitoring.md#keelsonbackuploggap

    - alert: KeelsonBackupLogForked
      expr: |-
        keelson_snapshot_log_forks_total > 0
          unless (keelson_snapshot_log_forks_total offset 1h > 0 and changes(keelson_snapshot_log_forks_total[1h]) == 0)
      labels:
        severity: critical
      annotations:
        summary: 'A copy of {{ $labels.job }} stores its log in the same place, or the cluster was set back.'
        runbook: docs/monitoring.md#keelsonbackuplogforked

    - alert: KeelsonSecondCluster
      # A new leader needs a minute to find the other cluster again.
      expr: max by (cluster, namespace, job, timeline, members, backups) (max_over_time(keelson_snapshot_log_side_revision{side="other"}[5m]))
      labels:
        severity: critical
      annotations:
        summary: 'Split brain: {{ $labels.job }} and another cluster have both served, and store their backups in one location.'
        description: >-
          Choose the cluster that counts; keelsonctl doctor shows both. The other one has the members {{ $labels.members }}, and writes up to
          revision {{ printf "%.0f" $value }}. To give these up, stop it, and run:
          keelsonctl snapshot prune {{ $labels.backups }} --drop-log {{ $labels.timeline }}
        runbook: docs/monitoring.md#keelsonsecondcluster

    - alert: KeelsonBackupAmbiguous
      # A new leader needs a minute to find the timeline again.
      expr: max by (cluster, namespace, job) (max_over_time(keelson_snapshot_log_rivals[5m])) > 0
      for: 30m
      labels:
        severity: warning
      annotations:
        summary: 'A restore of the latest backup of {{ $labels.job }} is refused, or takes another cluster.'
        runbook: docs/monitoring.md#keelsonbackupambiguous

    - alert: KeelsonBackupRehearsalFailed
      # Only the newest result counts: a member that can't read the backup location keeps an old one.
      expr: |-
        max by (cluster, namespace, job) (
          keelson_snapshot_rehearsal_timestamp_seconds and keelson_snapshot_rehearsal_success == 0
        ) == max by (cluster, namespace, job) (keelson_snapshot_rehearsal_timestamp_seconds)
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: 'The last rehearsal of a restore of {{ $labels.job }} has failed.'
        runbook: docs/monitoring.md#keelsonbackuprehearsalfailed

    - alert: KeelsonBackupRehearsalOverdue
      # The metric has no series before the first rehearsal.
      expr: time() - max by (cluster, namespace, job) (keelson_snapshot_rehearsal_timestamp_seconds) > 48 * 3600
      for: 5m
      labels:
        severity: warning
      annotations:
        summary: 'No restore of {{ $labels.job }} was rehearsed for two days.'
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
