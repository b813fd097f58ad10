// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
)

// The metrics of the WAL's files are those of the wal package, which registers them when it is linked.
var (
	syncSeconds  = existingHistogram("fsync")
	writeSeconds = existingHistogram("write")
	writeBytes   = existing(prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "etcd_disk_wal_write_bytes_total", Help: "Total number of bytes written in WAL.",
	}))
)

// machineClock times the calls of the kernel. No decision depends on it.
var machineClock = clockwork.NewRealClock()

func existingHistogram(call string) prometheus.Histogram {
	return existing(prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "etcd_disk_wal_" + call + "_duration_seconds", Help: "The latency distributions of " + call + " called by WAL.",
	}))
}

// existing returns the registered metric that has the name and the help of like.
func existing[M prometheus.Collector](like M) M {
	var registered prometheus.AlreadyRegisteredError
	if errors.As(prometheus.Register(like), &registered) {
		if m, ok := registered.ExistingCollector.(M); ok {
			return m
		}
	}
	return like
}
