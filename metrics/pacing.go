// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Pacing has the metrics of writes that wait before they enter the log.
type Pacing struct {
	heartbeats, large func() prometheus.Observer
	refused           prometheus.Counter
}

// NewPacing registers the metrics with reg. waitingBytes is called once a scrape.
func NewPacing(reg prometheus.Registerer, waitingBytes func() float64) *Pacing {
	f := newFactory(reg)
	f.gaugeFunc("keelson_write_pacing_waiting_bytes", "Size of the large writes that wait to enter the raft log.", waitingBytes)
	waits := f.histograms("keelson_write_pacing_wait_seconds",
		"Time that a group of node heartbeats, or a large write, waited to enter the raft log.", doubling(0.001, 14), "kind")
	return &Pacing{
		heartbeats: AtFirstUse(waits, "heartbeats"),
		large:      AtFirstUse(waits, "large"),
		refused: f.counter("keelson_write_pacing_refused_total", "Large writes that were rejected because the raft log had "+
			"no room for them in time."),
	}
}

// Gathered notes the wait of a group of heartbeats.
func (p *Pacing) Gathered(waited time.Duration) { p.heartbeats().Observe(waited.Seconds()) }

// Delayed notes the wait of a large write.
func (p *Pacing) Delayed(waited time.Duration) { p.large().Observe(waited.Seconds()) }

// Refused counts a large write that has found no room.
func (p *Pacing) Refused() { p.refused.Inc() }
