// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Shipping are the metrics of WAL archiving. Every member with --snapshot-log-interval has them, and the leader updates
// them. So the cluster's value of a time is the maximum, which stands still if no member archives.
type Shipping struct {
	// Interval is the flag's, in seconds.
	Interval prometheus.Gauge
	// Complete is the time up to which every write can be restored, and LastWrite the time of the newest archived
	// entry. Both are in Unix seconds, and 0 until this member knows.
	Complete, LastWrite prometheus.Gauge
	// StoredBytes counts the bytes of the files as they are stored.
	StoredBytes prometheus.Counter
	// Gaps and Forks count what this member has noticed.
	Gaps, Forks prometheus.Counter
	// Failures is by reason, one of those that NewShipping was given.
	Failures *prometheus.CounterVec
	// Periods has the ends of the newest periods that can be restored, in Unix seconds. Period 0 is the newest.
	Periods *prometheus.GaugeVec
	// OtherTimelines is the number of other timelines that have a WAL archive in the backup location.
	OtherTimelines prometheus.Gauge
	// Rivals is the number of other timelines that are no clones, and that no timeline has succeeded. RivalWrites
	// has the time of the last file of each, in Unix seconds.
	Rivals      prometheus.Gauge
	RivalWrites *prometheus.GaugeVec
	// Sides has the last archived revision of each side of a split brain, and SideWrites its time in Unix seconds.
	Sides, SideWrites *prometheus.GaugeVec
	// Files is the number of snapshots and WAL archive files whose names the leader has in memory.
	Files prometheus.Gauge
}

// RivalWritesWithin returns an age in RivalWrites within which a leader sees the file of a cluster that writes.
//
// Deprecated: keelson does not judge by that age. Use Shipping.Sides, which reports a split brain.
func RivalWritesWithin(interval time.Duration) time.Duration { return 5*time.Minute + 3*interval }

// NewShipping registers the metrics of WAL archiving with reg.
func NewShipping(reg prometheus.Registerer, reasons []string) *Shipping {
	f := newFactory(reg)
	s := &Shipping{
		Interval: f.gauge("keelson_snapshot_log_interval_seconds", "Interval at which the leader stores the log."),
		Complete: f.gauge("keelson_snapshot_log_complete_timestamp_seconds",
			"Time up to which every write can be restored, as this member last knew it while it led."),
		LastWrite:      f.gauge("keelson_snapshot_log_last_write_timestamp_seconds", "Time of the newest write that this member has stored."),
		StoredBytes:    f.counter("keelson_snapshot_log_stored_bytes_total", "Bytes of the files of the log that this member has stored."),
		Gaps:           f.counter("keelson_snapshot_log_gaps_total", "Gaps in the stored log that this member has noticed."),
		Forks:          f.counter("keelson_snapshot_log_forks_total", "Times that the backup location had another log under this cluster's timeline."),
		Failures:       f.counters("keelson_snapshot_log_failures_total", "Failures to store, merge or prune the log.", "reason"),
		Periods:        f.gauges("keelson_snapshot_log_period_timestamp_seconds", "Ends of the newest periods that can be restored.", "period", "edge"),
		OtherTimelines: f.gauge("keelson_snapshot_log_other_timelines", "Other timelines whose log is in the backup location."),
		Files:          f.gauge("keelson_snapshot_log_files", "Snapshots and files of the log in the backup location. The leader has their names in memory."),
		Rivals:         f.gauge("keelson_snapshot_log_rivals", "Other timelines in the backup location that are no clones, and that no timeline has succeeded."),
		RivalWrites: f.gauges("keelson_snapshot_log_rival_timestamp_seconds",
			"Time of the last file of another timeline that is no clone, and that no timeline has succeeded.", "timeline"),
		Sides: f.gauges("keelson_snapshot_log_side_revision",
			"Last stored revision of each of the clusters that have served side by side.", "side", "timeline", "members", "backups"),
		SideWrites: f.gauges("keelson_snapshot_log_side_timestamp_seconds", "Time at which that revision was stored.", "timeline"),
	}
	for _, r := range reasons {
		s.Failures.WithLabelValues(r)
	}
	return s
}
