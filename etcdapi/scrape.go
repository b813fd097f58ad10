// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"fmt"
	"sync"

	dto "github.com/prometheus/client_model/go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore"
)

// stateGatherer brings the gauges of membership and alarms up to date before each scrape. They belong to vectors, some
// of them in etcd's packages, which can't compute their values when they are scraped: etcd_network_known_peers,
// etcd_server_is_learner, etcd_cluster_version and etcd_debugging_server_alarms.
type stateGatherer struct {
	opts    *Options // for the Gatherer
	store   *sqlstore.Store
	self    identity
	metrics *serverMetrics

	mu      sync.Mutex // held during a scrape, so that another scrape does not see half of a change
	version string     // the cluster's version at the last scrape
}

// Gather implements prometheus.Gatherer.
func (g *stateGatherer) Gather() ([]*dto.MetricFamily, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.showMembers()
	g.showVersion()
	g.metrics.Alarms.Reset()
	for _, a := range g.store.Alarms(pb.AlarmType_NONE) {
		g.metrics.Alarms.WithLabelValues(fmt.Sprintf("%x", a.MemberID), a.Alarm.String()).Set(1)
	}
	return g.opts.Gatherer.Gather()
}

func (g *stateGatherer) showMembers() {
	cluster := replica.Cluster(g.store, &replica.Options{Logger: zap.NewNop()})
	cluster.SetID(types.ID(g.self.memberID), types.ID(g.self.clusterID))
	if own := cluster.Member(types.ID(g.self.memberID)); own != nil {
		// This changes only the metric, because the backend has the member already.
		cluster.AddMember(own, membership.ApplyV2storeOnly)
	}
}

func (g *stateGatherer) showVersion() {
	agreed := g.store.ClusterVersion()
	if agreed == g.version {
		return
	}
	if g.version != "" {
		membership.ClusterVersionMetrics.WithLabelValues(version.Cluster(g.version)).Set(0)
	}
	if agreed != "" {
		membership.ClusterVersionMetrics.WithLabelValues(version.Cluster(agreed)).Set(1)
	}
	g.version = agreed
}
