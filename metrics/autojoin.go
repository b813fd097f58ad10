// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/client/pkg/v3/types"
)

// AutoJoin has the metrics of a member with --auto-join.
type AutoJoin struct {
	// Waiting is 1 while the member waits for its place in the cluster, or for its vote.
	Waiting prometheus.Gauge

	initial *prometheus.GaugeVec
}

// NewAutoJoin registers the metrics with reg. damaged counts the folders with damaged files at each scrape.
func NewAutoJoin(reg prometheus.Registerer, damaged func() int) *AutoJoin {
	f := newFactory(reg)
	f.gaugeFunc("keelson_damaged_directories", "Folders with damaged files that --auto-join has moved aside, and nobody has deleted.",
		func() float64 { return float64(damaged()) })
	return &AutoJoin{
		Waiting: f.gauge("keelson_auto_join_waiting", "1 while this member waits to found or join its cluster, or for its vote."),
		initial: f.gauges("keelson_auto_join_initial_member", "1 for each name and peer URL in this member's --initial-cluster.", "name", "peer_url"),
	}
}

// SetInitialCluster exports --initial-cluster, which doctor compares with the members that the cluster has.
func (a *AutoJoin) SetInitialCluster(members types.URLsMap) {
	for name, urls := range members {
		for _, url := range urls.StringSlice() {
			a.initial.WithLabelValues(Label(name), Label(url)).Set(1)
		}
	}
}
