// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/buildinfo"
	"keelson.io/keelson/internal/backup/ship"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
)

// shipping are the settings of the log that is stored beside the snapshots.
type shipping struct {
	interval      time.Duration
	snapshotBytes int64
	keep          string

	retention timeline.Retention
}

// The bounds of --snapshot-log-interval.
const minLogInterval, maxLogInterval = 100 * time.Millisecond, time.Hour

func (s *shipping) options() []option {
	return []option{
		{name: "snapshot-log-interval", value: value(&s.interval, 0), help: "How often the leader stores the newest writes beside the snapshots, for example 5s; 0: never."},
		{name: "snapshot-log-bytes", value: value(&s.snapshotBytes, 1<<30), help: "Bytes of writes after which the stored log gets a new snapshot, so that a restore replays no more."},
		{name: "snapshot-log-retention", value: value(&s.keep, "48h"), help: "How long the stored log is kept at least, with the snapshots that it needs; 'all' keeps all."},
	}
}

// check lists the faults of the settings.
func (s *shipping) check(scheduled bool) (err error) {
	if s.retention, err = timeline.ParseRetention(s.keep); err != nil {
		return fmt.Errorf("--snapshot-log-retention: %w", err)
	}
	switch {
	case s.interval == 0:
		return nil
	case s.interval < minLogInterval || s.interval > maxLogInterval:
		return fmt.Errorf("--snapshot-log-interval is %v: set it between %v and %v, for example to 5s, or to 0 for no log", s.interval, minLogInterval, maxLogInterval)
	case !scheduled:
		return errors.New("--snapshot-log-interval needs snapshots that the log continues: set --snapshot-schedule and a place")
	case s.snapshotBytes <= 0:
		return errors.New("--snapshot-log-bytes must be positive")
	}
	return nil
}

// shipLog starts the shipper, if there is to be one. node.close ends it.
func (n *node) shipLog(c *config) {
	s := &c.snapshots.log
	if s.interval == 0 {
		return
	}
	n.logger.Info("the log is stored beside the snapshots", zap.Duration("interval", s.interval))
	n.shipper = ship.New(ship.Options{
		Clock: clockwork.NewRealClock(), Logger: n.logger, Metrics: metrics.NewShipping(prometheus.DefaultRegisterer, archive.Reasons),
		Interval: s.interval, Location: c.snapshots.location, SnapshotBytes: s.snapshotBytes, Retention: s.retention,
		Version: buildinfo.Version, Flags: c.restoredFlags(), NewTimeline: c.forceNewCluster, Store: n.store, Log: n.log,
		WALDir: c.dir().WAL, DataDir: c.dir().Snap(), ReserveBytes: c.snapshotReserve(),
	})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		n.shipper.Run(ctx)
	}()
	n.stopShipping = func() {
		cancel()
		select {
		case <-ended:
		case <-time.After(ship.DrainTimeout + time.Second):
			n.logger.Warn("stopping before the newest entries of the log are stored: their place does not answer")
		}
	}
}
