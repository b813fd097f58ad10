// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"net/http"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/monitor"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/server/start"
)

// checkLocation checks the backup location until ctx ends. It returns peers with the path at which followers ask.
func (n *node) checkLocation(ctx context.Context, c *config, id start.Identity, peers http.Handler) http.Handler {
	if c.Snapshots.Schedule == "" {
		return peers
	}
	checker := monitor.NewChecker(monitor.CheckerOptions{
		Clock: clockwork.NewRealClock(), Logger: n.logger, Metrics: metrics.NewBackupLocation(prometheus.DefaultRegisterer),
		Location: c.Snapshots.Location, Name: c.Name, MemberID: id.MemberID, DataDir: c.DataDir, Revision: n.store.Revision,
		Peers: peerapi.NewClient(n.peers), Leader: n.leader, LeaderChanged: n.log.LeaderChanged,
	})
	go checker.Run(ctx)
	return checker.Handler(peers)
}

// leader returns the member that leads, or the zero value.
func (n *node) leader() monitor.Leader {
	m, _ := n.store.Member(n.log.Status().Leader)
	return monitor.Leader{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs}
}

// watchLoss reports backups that have ended without an error, until ctx ends.
func (n *node) watchLoss(ctx context.Context, c *config, id start.Identity) *monitor.Watcher {
	timeline, _ := n.store.Timeline()
	o := monitor.WatcherOptions{
		Clock: clockwork.NewRealClock(), Logger: n.logger, Metrics: metrics.NewBackupLoss(prometheus.DefaultRegisterer),
		Dir: c.Dir(), Cluster: archive.ID(id.ClusterID), ArchivesWAL: c.Snapshots.Log.Interval != 0, OnTimeline: timeline != "",
	}
	if c.Snapshots.Schedule != "" {
		o.Location = &c.Snapshots.Location
	}
	watcher := monitor.NewWatcher(o)
	go watcher.Run(ctx)
	return watcher
}
