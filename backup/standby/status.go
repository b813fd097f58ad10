// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/backup/archive"
)

// Condition says in one word how a standby is.
type Condition string

// Only Following is healthy.
const (
	Following Condition = "following"
	// Starting: the follower has not read the WAL archive to its end yet.
	Starting Condition = "starting"
	// Loading: a store is being made from a snapshot.
	Loading Condition = "loading"
	// Stalled: the backup location answers, and its newest write is too old.
	Stalled Condition = "stalled"
	// Gap: the next entries are missing or corrupt, and no snapshot is beyond them yet.
	Gap Condition = "gap"
	// Superseded: another timeline has newer writes.
	Superseded Condition = "superseded"
	// Forked: two machines have written under the timeline.
	Forked Condition = "forked"
	// Failing: the backup location or the disk gives an error.
	Failing Condition = "failing"
	// Paused: a promotion runs.
	Paused Condition = "paused"
)

var conditions = []Condition{Following, Starting, Loading, Stalled, Gap, Superseded, Forked, Failing, Paused}

// Status is what a follower reports. Without a store, it has no timeline, revision or lag.
type Status struct {
	Time      time.Time  `json:"time"`
	Condition Condition  `json:"condition"`
	Problem   string     `json:"problem,omitempty"`
	Timeline  archive.ID `json:"timeline,omitzero"`
	Revision  int64      `json:"revision,omitempty"`
	// LagSeconds is the age of the newest write that the standby holds.
	LagSeconds *float64 `json:"lag_seconds,omitempty"`
}

// String returns a line for a log.
func (s Status) String() string {
	line := s.Time.UTC().Format(time.RFC3339) + " " + string(s.Condition)
	if s.LagSeconds != nil {
		line += fmt.Sprintf(" revision=%d lag=%.1fs timeline=%s", s.Revision, *s.LagSeconds, s.Timeline)
	}
	if s.Problem != "" {
		line += ": " + s.Problem
	}
	return line
}

// Status returns the current status. It does not wait for the backup location or the disk.
func (f *Follower) Status() Status {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := Status{Time: f.o.Clock.Now(), Condition: f.condition, Problem: f.problem}
	if f.shown.Store == "" {
		return s
	}
	lag := f.shown.lag(s.Time)
	s.Timeline = f.shown.At.Timeline
	s.Revision = f.shown.Revision
	s.LagSeconds = new(lag.Round(time.Millisecond).Seconds())
	if s.Condition == Following && lag > f.o.MaxLag {
		s.Condition = Stalled
		s.Problem = "no new write has arrived. The cluster may be down, idle or not archiving its WAL, the backup location may be slow, " +
			"or the clocks may differ"
	}
	return s
}

// show sets what Status returns.
func (f *Follower) show(s *state, c Condition, problem string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.shown = *s
	f.condition = c
	f.problem = problem
}

var (
	conditionMetric = prometheus.NewDesc("keelson_standby_condition", "1 for the condition of the standby. Only following is healthy.", []string{"condition"}, nil)
	lagMetric       = prometheus.NewDesc("keelson_standby_lag_seconds", "Age of the newest write that the standby holds.", nil, nil)
	revisionMetric  = prometheus.NewDesc("keelson_standby_revision", "Revision of the standby's store.", nil, nil)
)

// Describe implements prometheus.Collector.
func (f *Follower) Describe(to chan<- *prometheus.Desc) {
	to <- conditionMetric
	to <- lagMetric
	to <- revisionMetric
}

// Collect implements prometheus.Collector.
func (f *Follower) Collect(to chan<- prometheus.Metric) {
	s := f.Status()
	for _, c := range conditions {
		value := 0.0
		if c == s.Condition {
			value = 1
		}
		to <- prometheus.MustNewConstMetric(conditionMetric, prometheus.GaugeValue, value, string(c))
	}
	if s.LagSeconds != nil {
		to <- prometheus.MustNewConstMetric(lagMetric, prometheus.GaugeValue, *s.LagSeconds)
		to <- prometheus.MustNewConstMetric(revisionMetric, prometheus.GaugeValue, float64(s.Revision))
	}
}
