// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"fmt"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	etcdversion "go.etcd.io/etcd/api/v3/version"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/monitor"
	"keelson.io/keelson/backup/schedule"
	"keelson.io/keelson/backup/ship"
	"keelson.io/keelson/internal/buildinfo"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/server/start"
)

// makeSnapshots makes the scheduled snapshots until ctx ends.
func (n *node) makeSnapshots(ctx context.Context, c *config, id start.Identity, watcher *monitor.Watcher) {
	if c.Snapshots.Schedule == "" {
		return
	}
	logger := n.logger
	logger.Info("snapshots are scheduled", zap.String("schedule", c.Snapshots.Schedule), zap.String("retention", c.Snapshots.Retention))
	if c.Snapshots.ThinsAtOnce(time.Now()) {
		logger.Warn("the schedule takes more than one snapshot per hour, but the retention policy keeps at most one per hour. " +
			"To keep more, begin --snapshot-retention with a number of snapshots, such as 24")
	}
	rehearsals := metrics.NewRehearsals(prometheus.DefaultRegisterer)
	go ship.WatchReceipts(ctx, clockwork.NewRealClock(), c.Snapshots.Location, c.Snapshots.Log.Interval, rehearsals)
	// The disk of the database counts. The WAL may have a smaller disk of its own.
	free := func() (uint64, error) {
		bytes, err := space.Free(c.Dir().Snap())
		return uint64(bytes), err
	}
	var log schedule.Log
	if n.shipper != nil {
		log = n.shipper
	}
	schedule.Run(ctx, schedule.Options{
		Log: log, LogRetention: c.Snapshots.Log.Retention, List: watcher.List,
		Clock: clockwork.NewRealClock(), Logger: logger, Metrics: metrics.NewSnapshots(prometheus.DefaultRegisterer, archive.Reasons),
		Times: c.Snapshots.Times, Location: c.Snapshots.Location, Format: archive.Format(c.Snapshots.Format), Policy: c.Snapshots.Policy,
		Origin:  c.origin(id),
		TempDir: c.Dir().Snap(), FreeBytes: free, ReserveBytes: c.snapshotReserve(),
		Store: n.store, CatchUp: n.log.ReadIndex, Leads: func() bool { return n.log.Status().Lead }, LeaderChanged: n.log.LeaderChanged,
	})
}

// origin describes this member in a manifest.
func (c *config) origin(id start.Identity) archive.Origin {
	return archive.Origin{
		ClusterID: archive.ID(id.ClusterID), MemberID: archive.ID(id.MemberID), ClusterName: c.InitialClusterToken,
		KeelsonVersion: buildinfo.Version, EtcdVersion: etcdversion.Version, Flags: c.restoredFlags(), LogInterval: c.Snapshots.Log.Interval,
	}
}

// shipLog starts WAL archiving, if it is configured. node.close ends it.
func (n *node) shipLog(c *config) {
	s := &c.Snapshots.Log
	if s.Interval == 0 {
		return
	}
	n.logger.Info("WAL archiving is enabled", zap.Duration("interval", s.Interval))
	n.shipper = ship.New(ship.Options{
		Clock: clockwork.NewRealClock(), Logger: n.logger, Metrics: metrics.NewShipping(prometheus.DefaultRegisterer, archive.Reasons),
		Interval: s.Interval, Location: c.Snapshots.Location, SnapshotBytes: s.SnapshotBytes, Retention: s.Retention,
		Version: buildinfo.Version, Flags: c.restoredFlags(), NewTimeline: c.ForceNewCluster, Store: n.store, Log: n.log,
		Overruled: c.OverruleSuccessor, WALDir: c.Dir().WAL, DataDir: c.Dir().Snap(), ReserveBytes: c.snapshotReserve(),
		ClosingSegment: n.closingSegment,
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
			n.logger.Warn("stopping before the newest WAL entries are archived, because the backup location does not answer")
		}
	}
}

// snapshotReserve is the space that a temporary copy of the store leaves free.
func (c *config) snapshotReserve() uint64 { return uint64(space.For(c.DiskReserveBytes).Copy) }

// restoredFlags are the settings that decide which requests a cluster accepts. A restored cluster needs the same.
func (c *config) restoredFlags() map[string]string {
	return map[string]string{
		"quota-backend-bytes": fmt.Sprint(c.QuotaBackendBytes), "max-request-bytes": fmt.Sprint(c.MaxRequestBytes),
		"max-txn-ops": fmt.Sprint(c.MaxTxnOps), "max-learners": fmt.Sprint(c.MaxLearners), "auth-token": c.AuthToken,
		"heartbeat-interval": fmt.Sprint(c.HeartbeatMillis), "election-timeout": fmt.Sprint(c.ElectionMillis), "history-retention": c.HistoryRetention,
	}
}
