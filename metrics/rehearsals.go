// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Rehearsals are the metrics of the last rehearsal of a restore. They have no series while the backup location has no
// receipt of one.
type Rehearsals struct{ time, passed, seconds *prometheus.GaugeVec }

// NewRehearsals registers the metrics of rehearsals with reg.
func NewRehearsals(reg prometheus.Registerer) *Rehearsals {
	f := newFactory(reg)
	return &Rehearsals{
		time:    f.gauges("keelson_snapshot_rehearsal_timestamp_seconds", "Time of the last rehearsal of a restore."),
		passed:  f.gauges("keelson_snapshot_rehearsal_success", "1 if the last rehearsal has passed, and 0 if it has failed."),
		seconds: f.gauges("keelson_snapshot_rehearsal_restore_seconds", "Time that the last rehearsal needed to restore the latest point in time."),
	}
}

// Set exports a result. failure is empty if it has passed. seconds is 0 if the latest point in time was not restored.
func (r *Rehearsals) Set(at time.Time, failure string, seconds float64) {
	success := 0.0
	if failure == "" {
		success = 1
	}
	r.time.WithLabelValues().Set(float64(at.Unix()))
	r.passed.WithLabelValues().Set(success)
	r.seconds.WithLabelValues().Set(seconds)
}

// Reset removes the series.
func (r *Rehearsals) Reset() {
	r.time.Reset()
	r.passed.Reset()
	r.seconds.Reset()
}
