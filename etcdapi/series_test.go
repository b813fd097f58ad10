// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/sqlstore/wire"
)

func TestHistogramsBeginWithoutSeries(t *testing.T) {
	reg := prometheus.NewRegistry()
	m := newServerMetrics(&Options{Registerer: reg}, 1)
	pacing := metrics.NewPacing(reg, func() float64 { return 0 })
	use := func() {
		m.proposal(wire.KindPut).observe(time.Millisecond, nil)
		pacing.Delayed(time.Millisecond)
	}
	if allocations := testing.AllocsPerRun(100, use); allocations > 0 {
		t.Errorf("an observation allocates %v times", allocations)
	}
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var series []string
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			if metric.GetHistogram() != nil {
				series = append(series, family.GetName())
			}
		}
	}
	if len(series) != 2 {
		t.Errorf("two histograms were used, and these have a series: %v", series)
	}
}
