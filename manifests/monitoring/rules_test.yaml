# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# promtool test rules rules_test.yaml
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: one of three voting members is down, the fourth member is a learner
  interval: 1m
  input_series:
  - series: keelson_raft_member_active{job="etcd",instance="a",member="1"}
    values: 1+0x20
  - series: keelson_raft_member_active{job="etcd",instance="a",member="2"}
    values: 1+0x20
  - series: keelson_raft_member_active{job="etcd",instance="a",member="3"}
    values: 1+0x4 0+0x9 1+0x5
  - series: keelson_raft_member_active{job="etcd",instance="a",member="4"}
    values: 1+0x20
  - series: keelson_raft_member_learner{job="etcd",instance="a",member="1"}
    values: 0+0x20
  - series: keelson_raft_member_learner{job="etcd",instance="a",member="2"}
    values: 0+0x20
  - series: keelson_raft_member_learner{job="etcd",instance="a",member="3"}
    values: 0+0x20
  - series: keelson_raft_member_learner{job="etcd",instance="a",member="4"}
    values: 1+0x20
  alert_rule_test:
  - {alertname: KeelsonQuorumAtRisk, eval_time: 9m}
  - alertname: KeelsonQuorumAtRisk
    eval_time: 10m
    exp_alerts:
    - exp_labels: {job: etcd, severity: warning}
      exp_annotations:
        summary: At least one voting member of etcd is down. If another member fails, all writes stop.
        runbook: docs/monitoring.md#keelsonquorumatrisk
  - {alertname: KeelsonQuorumAtRisk, eval_time: 15m}

- name: one of five voting members is down, then two
  interval: 1m
  input_series:
  - series: keelson_raft_member_active{job="etcd",member="1"}
    values: 1+0x30
  - series: keelson_raft_member_active{job="etcd",member="2"}
    values: 1+0x30
  - series: keelson_raft_member_active{job="etcd",member="3"}
    values: 1+0x30
  - series: keelson_raft_member_active{job="etcd",member="4"}
    values: 1+0x14 0+0x15
  - series: keelson_raft_member_active{job="etcd",member="5"}
    values: 0+0x30
  - series: keelson_raft_member_learner{job="etcd",member="1"}
    values: 0+0x30
  - series: keelson_raft_member_learner{job="etcd",member="2"}
    values: 0+0x30
  - series: keelson_raft_member_learner{job="etcd",member="3"}
    values: 0+0x30
  - series: keelson_raft_member_learner{job="etcd",member="4"}
    values: 0+0x30
  - series: keelson_raft_member_learner{job="etcd",member="5"}
    values: 0+0x30
  alert_rule_test:
  - {alertname: KeelsonQuorumAtRisk, eval_time: 14m}
  - alertname: KeelsonQuorumAtRisk
    eval_time: 25m
    exp_alerts:
    - exp_labels: {job: etcd, severity: warning}
      exp_annotations:
        summary: At least one voting member of etcd is down. If another member fails, all writes stop.
        runbook: docs/monitoring.md#keelsonquorumatrisk

- name: a single member is not at risk; of three members, all lose their leader
  interval: 1m
  input_series:
  - series: keelson_raft_member_active{job="alone",member="1"}
    values: 1+0x20
  - series: keelson_raft_member_learner{job="alone",member="1"}
    values: 0+0x20
  - series: etcd_server_has_leader{job="etcd",instance="a"}
    values: 1+0x4 0+0x15
  - series: etcd_server_has_leader{job="etcd",instance="b"}
    values: 0+0x20
  alert_rule_test:
  - {alertname: KeelsonQuorumAtRisk, eval_time: 20m}
  - {alertname: KeelsonQuorumLost, eval_time: 5m}
  - alertname: KeelsonQuorumLost
    eval_time: 6m
    exp_alerts:
    - exp_labels: {job: etcd, severity: critical}
      exp_annotations:
        summary: 'etcd has no leader: writes are blocked.'
        runbook: docs/monitoring.md#keelsonquorumlost

- name: a member is far behind, also under another leader; another one is down
  interval: 1m
  input_series:
  - series: keelson_raft_member_lag_entries{job="etcd",instance="a",member="2"}
    values: 100000+1000x9 _x15
  - series: keelson_raft_member_active{job="etcd",instance="a",member="2"}
    values: 1+0x9 _x15
  - series: keelson_raft_member_lag_entries{job="etcd",instance="c",member="2"}
    values: _x10 20000-1000x20
  - series: keelson_raft_member_active{job="etcd",instance="c",member="2"}
    values: _x10 1+0x20
  - series: keelson_raft_member_lag_entries{job="etcd",instance="a",member="4"}
    values: 100000+0x30
  - series: keelson_raft_member_active{job="etcd",instance="a",member="4"}
    values: 0+0x30
  alert_rule_test:
  - {alertname: KeelsonMemberBehind, eval_time: 14m}
  - alertname: KeelsonMemberBehind
    eval_time: 20m
    exp_alerts:
    - exp_labels: {job: etcd, member: "2", severity: warning}
      exp_annotations:
        summary: Member 2 of etcd is 10k entries behind the leader.
        runbook: docs/monitoring.md#keelsonmemberbehind
  - {alertname: KeelsonMemberBehind, eval_time: 26m}

- name: the quota is reached on one cluster, the disk is full on another, and the log cannot be saved on a third
  interval: 1m
  input_series:
  - series: etcd_debugging_server_alarms{job="etcd",instance="a",server_id="1",alarm_type="NOSPACE"}
    values: 1+0x5
  - series: keelson_disk_reserve_reached{job="etcd",instance="a"}
    values: 0+0x5
  - series: keelson_disk_reserve_reached{job="etcd-2",instance="b"}
    values: 1+0x5
  - series: keelson_disk_reserve_reached{job="etcd-3",instance="c"}
    values: 0+0x5
  - series: keelson_raft_log_failing{job="etcd-3",instance="c"}
    values: 0+0x5
  - series: keelson_disk_reserve_reached{job="etcd-4",instance="d"}
    values: 0+0x5
  - series: keelson_raft_log_failing{job="etcd-4",instance="d"}
    values: 1+0x5
  alert_rule_test:
  - alertname: KeelsonWritesRefused
    eval_time: 5m
    exp_alerts:
    - exp_labels: {job: etcd, severity: critical}
      exp_annotations:
        summary: 'etcd is rejecting writes: the quota is reached, or a disk is full or failing.'
        runbook: docs/monitoring.md#keelsonwritesrefused
    - exp_labels: {job: etcd-2, severity: critical}
      exp_annotations:
        summary: 'etcd-2 is rejecting writes: the quota is reached, or a disk is full or failing.'
        runbook: docs/monitoring.md#keelsonwritesrefused
    - exp_labels: {job: etcd-4, severity: critical}
      exp_annotations:
        summary: 'etcd-4 is rejecting writes: the quota is reached, or a disk is full or failing.'
        runbook: docs/monitoring.md#keelsonwritesrefused

- name: a disk hangs on one cluster; on others, writes are in progress, nobody writes, or there is no leader
  interval: 30s
  input_series:
  - series: etcd_disk_wal_fsync_duration_seconds_count{job="etcd",instance="a"}
    values: 0+9x10 90+0x20
  - series: etcd_server_proposals_pending{job="etcd",instance="a"}
    values: 0+0x10 3+0x20
  - series: etcd_server_has_leader{job="etcd",instance="a"}
    values: 1+0x30
  - series: etcd_disk_wal_fsync_duration_seconds_count{job="busy",instance="b"}
    values: 0+9x30
  - series: etcd_server_proposals_pending{job="busy",instance="b"}
    values: 3+0x30
  - series: etcd_server_has_leader{job="busy",instance="b"}
    values: 1+0x30
  - series: etcd_disk_wal_fsync_duration_seconds_count{job="idle",instance="c"}
    values: 9+0x30
  - series: etcd_server_proposals_pending{job="idle",instance="c"}
    values: 0+0x30
  - series: etcd_server_has_leader{job="idle",instance="c"}
    values: 1+0x30
  - series: etcd_disk_wal_fsync_duration_seconds_count{job="leaderless",instance="d"}
    values: 9+0x30
  - series: etcd_server_proposals_pending{job="leaderless",instance="d"}
    values: 3+0x30
  - series: etcd_server_has_leader{job="leaderless",instance="d"}
    values: 0+0x30
  alert_rule_test:
  - {alertname: KeelsonWritesRefused, eval_time: 5m}
  - alertname: KeelsonWritesRefused
    eval_time: 10m
    exp_alerts:
    - exp_labels: {job: etcd, severity: critical}
      exp_annotations:
        summary: 'etcd is rejecting writes: the quota is reached, or a disk is full or failing.'
        runbook: docs/monitoring.md#keelsonwritesrefused

- name: all members report the member that differs
  interval: 1m
  input_series:
  - series: etcd_debugging_server_alarms{job="etcd",instance="a",server_id="beef",alarm_type="CORRUPT"}
    values: 1+0x5
  - series: etcd_debugging_server_alarms{job="etcd",instance="b",server_id="beef",alarm_type="CORRUPT"}
    values: 1+0x5
  alert_rule_test:
  - alertname: KeelsonMembersDiffer
    eval_time: 1m
    exp_alerts:
    - exp_labels: {job: etcd, server_id: beef, severity: critical}
      exp_annotations:
        summary: The data of member beef of etcd differs from the other members. All writes are rejected.
        runbook: docs/monitoring.md#keelsonmembersdiffer

# Each store grows by 1 MB a minute. Only the first store is more than half full, has a quota, and reaches it within a day.
- name: quotas
  interval: 1m
  input_series:
  - series: etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd",instance="full"}
    values: 1200000000+1000000x60
  - series: etcd_server_quota_backend_bytes{job="etcd",instance="full"}
    values: 2000000000+0x60
  - series: etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd",instance="empty"}
    values: 100000000+1000000x60
  - series: etcd_server_quota_backend_bytes{job="etcd",instance="empty"}
    values: 1000000000+0x60
  - series: etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd",instance="large"}
    values: 5000000000+1000000x60
  - series: etcd_server_quota_backend_bytes{job="etcd",instance="large"}
    values: 8000000000+0x60
  - series: etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd",instance="no quota"}
    values: 1200000000+1000000x60
  - series: etcd_server_quota_backend_bytes{job="etcd",instance="no quota"}
    values: -1+0x60
  alert_rule_test:
  - alertname: KeelsonQuotaFillsUp
    eval_time: 50m
    exp_alerts:
    - exp_labels: {job: etcd, instance: full, severity: warning}
      exp_annotations:
        summary: The quota of full (etcd) will be reached in 12h 30m 0s at the current growth rate.
        runbook: docs/monitoring.md#keelsonquotafillsup

# The first scrape sees the new member's empty store, and the next scrape sees the received data. The store does not grow after that.
- name: a new member joins a store that is more than half full
  interval: 1m
  input_series:
  - series: etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd",instance="new"}
    values: 180224 1500000000+0x420
  - series: etcd_server_quota_backend_bytes{job="etcd",instance="new"}
    values: 2000000000+0x421
  alert_rule_test:
  - {alertname: KeelsonQuotaFillsUp, eval_time: 20m}
  - {alertname: KeelsonQuotaFillsUp, eval_time: 1h}
  - {alertname: KeelsonQuotaFillsUp, eval_time: 7h}

- name: one member has a slow disk
  interval: 1m
  input_series:
  - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="slow",le="0.128"}
    values: 0+90x20
  - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="slow",le="0.256"}
    values: 0+100x20
  - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="slow",le="+Inf"}
    values: 0+100x20
  - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="fast",le="0.004"}
    values: 0+100x20
  - series: etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd",instance="fast",le="+Inf"}
    values: 0+100x20
  alert_rule_test:
  - {alertname: KeelsonSyncSlow, eval_time: 9m}
  - alertname: KeelsonSyncSlow
    eval_time: 15m
    exp_alerts:
    - exp_labels: {job: etcd, instance: slow, severity: warning}
      exp_annotations:
        summary: 1% of disk syncs on slow (etcd) take longer than 243.2ms.
        runbook: docs/monitoring.md#keelsonsyncslow

- name: SQLite is slow, SQLite fails, SQLite keeps up
  interval: 1m
  input_series:
  - series: keelson_store_writer_backlog_bytes{job="etcd",instance="slow"}
    values: 50331648+0x40
  - series: keelson_store_writer_backlog_limit_bytes{job="etcd",instance="slow"}
    values: 67108864+0x40
  - series: keelson_store_writer_failing{job="etcd",instance="slow"}
    values: 0+0x40
  - series: keelson_store_writer_backlog_bytes{job="etcd",instance="slow and small"}
    values: 20971520+0x40
  - series: keelson_store_writer_backlog_limit_bytes{job="etcd",instance="slow and small"}
    values: 26843545+0x40
  - series: keelson_store_writer_backlog_bytes{job="etcd",instance="fails"}
    values: 1024+0x40
  - series: keelson_store_writer_backlog_limit_bytes{job="etcd",instance="fails"}
    values: 67108864+0x40
  - series: keelson_store_writer_failing{job="etcd",instance="fails"}
    values: 1+0x40
  - series: keelson_store_writer_backlog_bytes{job="etcd",instance="good"}
    values: 1024+0x40
  - series: keelson_store_writer_backlog_limit_bytes{job="etcd",instance="good"}
    values: 67108864+0x40
  - series: keelson_store_writer_failing{job="etcd",instance="good"}
    values: 0+0x40
  - series: keelson_store_compacting{job="etcd",instance="slow"}
    values: 1+0x40
  - series: keelson_store_compacting{job="etcd",instance="good"}
    values: 1 0+0x4 1 0+0x4 1 0+0x4 1 0+0x4 1 0+0x4 1 0+0x4 1 0+0x4 1 0+0x4
  alert_rule_test:
  - alertname: KeelsonWriterBehind
    eval_time: 10m
    exp_alerts:
    - exp_labels: {job: etcd, instance: slow, severity: warning}
      exp_annotations:
        summary: 48MiB on slow (etcd) is waiting to be written to SQLite.
        runbook: docs/monitoring.md#keelsonwriterbehind
    - exp_labels: {job: etcd, instance: slow and small, severity: warning}
      exp_annotations:
        summary: 20MiB on slow and small (etcd) is waiting to be written to SQLite.
        runbook: docs/monitoring.md#keelsonwriterbehind
    - exp_labels: {job: etcd, instance: fails, severity: warning}
      exp_annotations:
        summary: 1kiB on fails (etcd) is waiting to be written to SQLite.
        runbook: docs/monitoring.md#keelsonwriterbehind
  - alertname: KeelsonCompactionBehind
    eval_time: 35m
    exp_alerts:
    - exp_labels: {job: etcd, instance: slow, severity: warning}
      exp_annotations:
        summary: Compaction on slow (etcd) has not caught up for half an hour.
        runbook: docs/monitoring.md#keelsoncompactionbehind

- name: a storm of large writes, and a short burst
  interval: 1m
  input_series:
  - series: keelson_write_pacing_refused_total{job="etcd",instance="storm"}
    values: 0+100x10
  - series: keelson_write_pacing_refused_total{job="etcd",instance="burst"}
    values: 0 100+0x10
  alert_rule_test:
  - alertname: KeelsonLargeWritesRefused
    eval_time: 7m
    exp_alerts:
    - exp_labels: {job: etcd, instance: storm, severity: warning}
      exp_annotations:
        summary: storm (etcd) is rejecting large writes, because the disks or the links between members are overloaded.
        runbook: docs/monitoring.md#keelsonlargewritesrefused

- name: another process has the database open
  interval: 1m
  input_series:
  - series: keelson_store_wal_bytes{job="etcd",instance="a"}
    values: 1073741824+0x15
  - series: keelson_store_wal_readers{job="etcd",instance="a"}
    values: 1+0x15
  - series: keelson_store_wal_bytes{job="etcd",instance="b"}
    values: 1073741824+0x15
  - series: keelson_store_wal_readers{job="etcd",instance="b"}
    values: 0+0x15
  alert_rule_test:
  - {alertname: KeelsonFileHeldOpen, eval_time: 9m}
  - alertname: KeelsonFileHeldOpen
    eval_time: 10m
    exp_alerts:
    - exp_labels: {job: etcd, instance: a, severity: warning}
      exp_annotations:
        summary: Another process on a (etcd) is holding a read on the database. keelson.db-wal has grown to 1GiB.
        runbook: docs/monitoring.md#keelsonfileheldopen

# The tests start at 1970-01-01 00:00. The leader moves from a to b at 00:45, and b's snapshots fail from 02:00 on.
- name: snapshots every hour
  interval: 1m
  input_series:
  - series: keelson_snapshot_due_timestamp_seconds{job="etcd",instance="a"}
    values: 3600+0x240
  - series: keelson_snapshot_due_timestamp_seconds{job="etcd",instance="b"}
    values: 0+0x44 7200+0x195
  alert_rule_test:
  - {alertname: KeelsonBackupOverdue, eval_time: 3h}
  - alertname: KeelsonBackupOverdue
    eval_time: 3h5m
    exp_alerts:
    - exp_labels: {job: etcd, severity: warning}
      exp_annotations:
        summary: The scheduled snapshot of etcd is an hour late.
        runbook: docs/monitoring.md#keelsonbackupoverdue

# The leader a archives the WAL until 00:10. After that, no member does.
- name: a log that is late
  interval: 1m
  input_series:
  - series: keelson_snapshot_log_complete_timestamp_seconds{job="etcd",instance="a"}
    values: 0+60x10 600+0x20
  - series: keelson_snapshot_log_complete_timestamp_seconds{job="etcd",instance="b"}
    values: 0+0x30
  - series: keelson_snapshot_log_interval_seconds{job="etcd",instance="b"}
    values: 5+0x30
  alert_rule_test:
  - {alertname: KeelsonBackupLogLate, eval_time: 16m}
  - alertname: KeelsonBackupLogLate
    eval_time: 19m
    exp_alerts:
    - exp_labels: {job: etcd, severity: warning}
      exp_annotations:
        summary: WAL archiving of etcd has stopped, so a restore would lose the latest writes.
        runbook: docs/monitoring.md#keelsonbackuploglate

# A gap at 00:10, and a fork that the member has noticed before its first scrape.
- name: a gap and a fork
  interval: 1m
  input_series:
  - series: keelson_snapshot_log_gaps_total{job="etcd",instance="a"}
    values: 0+0x9 1+0x110
  - series: keelson_snapshot_log_forks_total{job="etcd",instance="a"}
    values: 1+0x120
  alert_rule_test:
  - {alertname: KeelsonBackupLogGap, eval_time: 9m}
  - alertname: KeelsonBackupLogGap
    eval_time: 11m
    exp_alerts:
    - exp_labels: {job: etcd, instance: a, severity: warning}
      exp_annotations:
        summary: The WAL archive of etcd has a gap, in which point-in-time recovery is impossible.
        runbook: docs/monitoring.md#keelsonbackuploggap
  - {alertname: KeelsonBackupLogGap, eval_time: 75m}
  - alertname: KeelsonBackupLogForked
    eval_time: 1m
    exp_alerts:
    - exp_labels: {job: etcd, instance: a, severity: critical}
      exp_annotations:
        summary: The WAL archive of etcd has forked. A clone uses the same backup location, or the cluster started from an older disk.
        runbook: docs/monitoring.md#keelsonbackuplogforked
  - {alertname: KeelsonBackupLogForked, eval_time: 65m}

# The first cluster loses its flags at 00:30, the second keeps the flags on one member, and the third never had the flags.
- name: schedules of three clusters
  interval: 1m
  input_series:
  - series: keelson_build_info{cluster="upgraded",job="etcd",instance="a"}
    values: 1+0x120
  - series: keelson_snapshot_due_timestamp_seconds{cluster="upgraded",job="etcd",instance="a"}
    values: 90000+0x29 stale
  - series: keelson_build_info{cluster="good",job="etcd",instance="a"}
    values: 1+0x120
  - series: keelson_build_info{cluster="good",job="etcd",instance="b"}
    values: 1+0x120
  - series: keelson_snapshot_due_timestamp_seconds{cluster="good",job="etcd",instance="b"}
    values: 90000+0x120
  - series: keelson_build_info{cluster="new",job="etcd",instance="a"}
    values: 1+0x120
  alert_rule_test:
  - {alertname: KeelsonBackupMissing, eval_time: 59m}
  - alertname: KeelsonBackupMissing
    eval_time: 89m
    exp_alerts:
    - exp_labels: {cluster: new, job: etcd, severity: warning}
      exp_annotations:
        summary: No member of etcd has a snapshot schedule.
        runbook: docs/monitoring.md#keelsonbackupmissing
  - alertname: KeelsonBackupMissing
    eval_time: 90m
    exp_alerts:
    - exp_labels: {cluster: new, job: etcd, severity: warning}
      exp_annotations:
        summary: No member of etcd has a snapshot schedule.
        runbook: docs/monitoring.md#keelsonbackupmissing
    - exp_labels: {cluster: upgraded, job: etcd, severity: warning}
      exp_annotations:
        summary: No member of etcd has a snapshot schedule.
        runbook: docs/monitoring.md#keelsonbackupmissing

- name: certificates for a week, a day, and a year
  interval: 1m
  input_series:
  - series: keelson_tls_certificate_expiry_timestamp_seconds{job="etcd",instance="a",use="cert-file",file="week.crt"}
    values: 606000+0x20
  - series: keelson_tls_certificate_expiry_timestamp_seconds{job="etcd",instance="a",use="peer-cert-file",file="day.crt"}
    values: 87600+0x20
  - series: keelson_tls_certificate_expiry_timestamp_seconds{job="etcd",instance="a",use="trusted-ca-file",file="year.crt"}
    values: 31536000+0x20
  alert_rule_test:
  - alertname: KeelsonCertificateExpires
    eval_time: 20m
    exp_alerts:
    - exp_labels: {job: etcd, instance: a, use: cert-file, file: week.crt, severity: warning}
      exp_annotations:
        summary: 'A certificate of a (etcd) expires in 7d 0h 0m 0s: week.crt'
        runbook: docs/monitoring.md#keelsoncertificateexpires
    - exp_labels: {job: etcd, instance: a, use: peer-cert-file, file: day.crt, severity: warning}
      exp_annotations:
        summary: 'A certificate of a (etcd) expires in 1d 0h 0m 0s: day.crt'
        runbook: docs/monitoring.md#keelsoncertificateexpires
    - exp_labels: {job: etcd, instance: a, use: peer-cert-file, file: day.crt, severity: critical}
      exp_annotations:
        summary: 'A certificate of a (etcd) expires in 1d 0h 0m 0s: day.crt'
        runbook: docs/monitoring.md#keelsoncertificateexpires

- name: a consumer fills the store, by objects and then by history, and the alert lasts while the cause changes
  interval: 30s
  input_series:
  - series: keelson_quota_culprit_bytes{job="etcd",instance="a",kind="quota",culprit="reports.example.com",cause="objects"}
    values: 1048576+0x9 stale
  - series: keelson_quota_culprit_bytes{job="etcd",instance="a",kind="quota",culprit="reports.example.com",cause="history"}
    values: _x10 1048576+0x9 stale
  - series: keelson_quota_culprit_bytes{job="other-etcd",instance="b",kind="limit",culprit="events",cause="objects"}
    values: 2097152+0x9 stale
  alert_rule_test:
  - {alertname: KeelsonQuotaCulprit, eval_time: 0m}
  - alertname: KeelsonQuotaCulprit
    eval_time: 1m
    exp_alerts:
    - exp_labels: {job: etcd, culprit: reports.example.com, severity: warning}
      exp_annotations:
        summary: etcd is near its quota. The store is being filled by reports.example.com, with 1MiB.
        description: Run keelsonctl top or keelsonctl doctor to see the namespace, the writers, and what to do.
        runbook: docs/monitoring.md#keelsonquotaculprit
  - alertname: KeelsonQuotaCulprit
    eval_time: 10m # the series has just ended, as after a scrape that fails
    exp_alerts:
    - exp_labels: {job: etcd, culprit: reports.example.com, severity: warning}
      exp_annotations:
        summary: etcd is near its quota. The store is being filled by reports.example.com, with 1MiB.
        description: Run keelsonctl top or keelsonctl doctor to see the namespace, the writers, and what to do.
        runbook: docs/monitoring.md#keelsonquotaculprit
  - {alertname: KeelsonQuotaCulprit, eval_time: 11m}
  - alertname: KeelsonLimitNearlyReached
    eval_time: 1m
    exp_alerts:
    - exp_labels: {job: other-etcd, culprit: events, severity: warning}
      exp_annotations:
        summary: events in other-etcd is near its limit, with 2MiB.
        description: Run keelsonctl top or keelsonctl doctor to see the writers, and what to do.
        runbook: docs/monitoring.md#keelsonlimitnearlyreached

- name: an object is rewritten without end, and a Deployment only during its rollout
  interval: 30s
  input_series:
  - series: keelson_hot_object_writes_per_second{job="etcd",instance="a",resource="configmaps"}
    values: 20+0x40
  - series: keelson_hot_object_writes_per_second{job="etcd",instance="b",resource="configmaps"}
    values: 19+0x40
  - series: keelson_hot_object_writes_per_second{job="etcd",instance="a",resource="deployments.apps"}
    values: 3+0x12 stale
  alert_rule_test:
  - {alertname: KeelsonHotObject, eval_time: 9m}
  - alertname: KeelsonHotObject
    eval_time: 10m
    exp_alerts:
    - exp_labels: {job: etcd, resource: configmaps, severity: warning}
      exp_annotations:
        summary: One of the configmaps in etcd is being rewritten 20 times a second.
        description: Run keelsonctl top or keelsonctl doctor to see the object, its writers, and what to do.
        runbook: docs/monitoring.md#keelsonhotobject

- name: a full history has an hour of Pods, and five hours of Nodes
  interval: 1m
  input_series:
  - series: keelson_history_crowded_since_timestamp_seconds{job="etcd",instance="a",resource="pods"}
    values: -3600+60x20
  - series: keelson_history_crowded_since_timestamp_seconds{job="etcd",instance="b",resource="pods"}
    values: -3300+60x20
  - series: keelson_history_crowded_since_timestamp_seconds{job="etcd",instance="a",resource="nodes"}
    values: -18000+60x20
  alert_rule_test:
  - {alertname: KeelsonHistoryShort, eval_time: 9m}
  - alertname: KeelsonHistoryShort
    eval_time: 10m
    exp_alerts:
    - exp_labels: {job: etcd, resource: pods, severity: warning}
      exp_annotations:
        summary: The object history of etcd is full, and has the pods of only the last 1h 0m 0s.
        runbook: docs/monitoring.md#keelsonhistoryshort

- name: one member heals at once and keeps its damaged files, and another one goes on waiting
  interval: 1m
  input_series:
  - series: keelson_auto_join_waiting{job="etcd",instance="a"}
    values: 1 0+0x9
  - series: keelson_damaged_directories{job="etcd",instance="a"}
    values: 1+0x7 0+0x2
  - series: keelson_auto_join_waiting{job="etcd",instance="b"}
    values: 1+0x10
  - series: keelson_start_waiting{job="etcd",instance="b"}
    values: 1+0x10
  - series: keelson_auto_join_waiting{job="etcd",instance="with-data"}
    values: 0+0x10
  - series: keelson_start_waiting{job="etcd",instance="with-data"}
    values: 1+0x10
  alert_rule_test:
  - alertname: KeelsonMemberWaits
    eval_time: 5m
    exp_alerts:
    - exp_labels: {job: etcd, instance: with-data, severity: warning}
      exp_annotations:
        summary: with-data (etcd) is waiting to start or to be promoted. Run keelsonctl doctor to see why.
        runbook: docs/monitoring.md#keelsonmemberwaits
    - exp_labels: {job: etcd, instance: b, severity: warning}
      exp_annotations:
        summary: b (etcd) is waiting to start or to be promoted. Run keelsonctl doctor to see why.
        runbook: docs/monitoring.md#keelsonmemberwaits
  - alertname: KeelsonMemberWasDamaged
    eval_time: 5m
    exp_alerts:
    - exp_labels: {job: etcd, instance: a, severity: warning}
      exp_annotations:
        summary: a (etcd) has found corrupt files and moved them aside.
        runbook: docs/monitoring.md#keelsonmemberwasdamaged
  - {alertname: KeelsonMemberWasDamaged, eval_time: 8m}

- name: a disk hangs, and another cluster has no quorum
  interval: 1m
  input_series:
  - series: keelson_member_sick{job="etcd",instance="a",cause="sync"}
    values: 0+0x2 1+0x5
  - series: etcd_server_has_leader{job="etcd",instance="b"}
    values: 1+0x8
  - series: keelson_member_sick{job="other-etcd",instance="c",cause="no_leader"}
    values: 1+0x8
  - series: etcd_server_has_leader{job="other-etcd",instance="c"}
    values: 0+0x8
  alert_rule_test:
  - {alertname: KeelsonMemberSick, eval_time: 2m}
  - alertname: KeelsonMemberSick
    eval_time: 5m
    exp_alerts:
    - exp_labels: {job: etcd, instance: a, cause: sync, severity: warning}
      exp_annotations:
        summary: 'a (etcd) is running but unhealthy (cause: sync).'
        runbook: docs/monitoring.md#keelsonmembersick

- name: the scrub finds damage on one member
  interval: 1m
  input_series:
  - series: keelson_store_damaged{job="etcd",instance="a"}
    values: 0+0x2 1+0x5
  - series: keelson_store_damaged{job="etcd",instance="b"}
    values: 0+0x8
  alert_rule_test:
  - {alertname: KeelsonStoreDamaged, eval_time: 2m}
  - alertname: KeelsonStoreDamaged
    eval_time: 5m
    exp_alerts:
    - exp_labels: {job: etcd, instance: a, severity: critical}
      exp_annotations:
        summary: The store of a (etcd) is corrupt or unreadable on disk.
        runbook: docs/monitoring.md#keelsonstoredamaged

- name: a second cluster has served, and its log is dropped later; another place has only a predecessor's log
  interval: 1m
  input_series:
  - series: keelson_snapshot_log_side_revision{job="etcd",instance="a",side="own",timeline="7e",members="a,b",backups="/backups"}
    values: 50+0x40 stale
  - series: keelson_snapshot_log_side_revision{job="etcd",instance="a",side="other",timeline="8f",members="c",backups="/backups"}
    values: 1000001050+0x40 stale
  - series: keelson_snapshot_log_rivals{job="etcd",instance="a"}
    values: 1+0x34 0 1+0x4 0+0x9 # with a change of leader
  - series: keelson_snapshot_log_interval_seconds{job="other-etcd",instance="a"}
    values: 5+0x50
  - series: keelson_snapshot_log_other_timelines{job="other-etcd",instance="a"}
    values: 1+0x50
  - series: keelson_snapshot_log_rivals{job="other-etcd",instance="a"}
    values: 0+0x50
  alert_rule_test:
  - alertname: KeelsonSecondCluster
    eval_time: 40m
    exp_alerts:
    - exp_labels: {job: etcd, severity: critical, timeline: 8f, members: c, backups: /backups}
      exp_annotations:
        summary: 'Split brain: etcd and another cluster have both served clients, and share a backup location.'
        description: >-
          Run keelsonctl doctor, and choose which cluster to keep. The other cluster has the members c, and has written up to
          revision 1000001050. To discard those writes, stop the other cluster, and run:
          keelsonctl snapshot prune /backups --drop-log 8f
        runbook: docs/monitoring.md#keelsonsecondcluster
  - {alertname: KeelsonSecondCluster, eval_time: 47m}
  - {alertname: KeelsonBackupAmbiguous, eval_time: 29m}
  - alertname: KeelsonBackupAmbiguous
    eval_time: 37m
    exp_alerts:
    - exp_labels: {job: etcd, severity: warning}
      exp_annotations:
        summary: A restore of the latest backup of etcd would be refused.
        runbook: docs/monitoring.md#keelsonbackupambiguous
  - {alertname: KeelsonBackupAmbiguous, eval_time: 47m}

- name: a member loses the flags of its backups, until a person confirms that
  interval: 1m
  input_series:
  - series: keelson_snapshot_lost{job="etcd",instance="a",cause="no_schedule"}
    values: 1+0x9 stale
  alert_rule_test:
  - {alertname: KeelsonBackupLost, eval_time: 4m}
  - alertname: KeelsonBackupLost
    eval_time: 5m
    exp_alerts:
    - exp_labels: {job: etcd, instance: a, cause: no_schedule, severity: critical}
      exp_annotations:
        summary: The backups of a have stopped or disappeared (no_schedule).
        runbook: docs/monitoring.md#keelsonbackuplost
  - {alertname: KeelsonBackupLost, eval_time: 11m}

- name: the members have separate backup directories while the leader changes, and another cluster's share lags briefly
  interval: 1m
  input_series:
  - series: keelson_snapshot_location_shared{job="etcd",instance="a"}
    values: 0+0x7 stale
  - series: keelson_snapshot_location_shared{job="etcd",instance="b"}
    values: _x10 0+0x9 1+0x9
  - series: keelson_snapshot_location_shared{job="other-etcd",instance="c"}
    values: 0+0x2 1+0x26
  alert_rule_test:
  - {alertname: KeelsonBackupNotShared, eval_time: 14m}
  - alertname: KeelsonBackupNotShared
    eval_time: 15m
    exp_alerts:
    - exp_labels: {job: etcd, severity: warning}
      exp_annotations:
        summary: The members of etcd do not share a backup location, so only the leader has current backups.
        runbook: docs/monitoring.md#keelsonbackupnotshared
  - {alertname: KeelsonBackupNotShared, eval_time: 26m}

- name: a rehearsal fails and the next one passes, while one member keeps the old result
  interval: 1m
  input_series:
  - series: keelson_snapshot_rehearsal_timestamp_seconds{job="etcd",instance="a"}
    values: 1+0x9 600+0x9 1200+0x10
  - series: keelson_snapshot_rehearsal_success{job="etcd",instance="a"}
    values: 1+0x9 0+0x9 1+0x10
  - series: keelson_snapshot_rehearsal_timestamp_seconds{job="etcd",instance="b"}
    values: 1+0x16 600+0x13
  - series: keelson_snapshot_rehearsal_success{job="etcd",instance="b"}
    values: 1+0x16 0+0x13
  alert_rule_test:
  - {alertname: KeelsonBackupRehearsalFailed, eval_time: 14m}
  - alertname: KeelsonBackupRehearsalFailed
    eval_time: 15m
    exp_alerts:
    - exp_labels: {job: etcd, severity: critical}
      exp_annotations:
        summary: The last restore rehearsal of etcd has failed.
        runbook: docs/monitoring.md#keelsonbackuprehearsalfailed
  - {alertname: KeelsonBackupRehearsalFailed, eval_time: 30m}

- name: rehearsals stop until their receipt is removed, go on in another cluster, and a third one never had any
  interval: 1m
  input_series:
  - series: keelson_snapshot_rehearsal_timestamp_seconds{job="etcd",instance="a"}
    values: -172200+0x19 stale # 48 hours old after ten minutes
  - series: keelson_snapshot_rehearsal_timestamp_seconds{job="other-etcd",instance="a"}
    values: -172200+0x20
  - series: keelson_snapshot_rehearsal_timestamp_seconds{job="other-etcd",instance="b"}
    values: 1+0x20
  - series: keelson_build_info{job="third-etcd",instance="a"}
    values: 1+0x20
  alert_rule_test:
  - {alertname: KeelsonBackupRehearsalOverdue, eval_time: 15m}
  - alertname: KeelsonBackupRehearsalOverdue
    eval_time: 16m
    exp_alerts:
    - exp_labels: {job: etcd, severity: warning}
      exp_annotations:
        summary: No restore of etcd has been rehearsed in the last two days.
        runbook: docs/monitoring.md#keelsonbackuprehearsaloverdue
  - {alertname: KeelsonBackupRehearsalOverdue, eval_time: 20m}
