// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"runtime"
	"sync/atomic"

	"github.com/coreos/go-semver/semver"
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/pkg/v3/idutil"
	"golang.org/x/sync/semaphore"

	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/etcdapi/culprit"
	"keelson.io/keelson/etcdapi/lessor"
	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/replica"
)

// assembly has everything that services are made of, while a Server is made. No service keeps it: each one names the
// parts that it uses, and this file shows them all.
type assembly struct {
	Parts
	opts   *Options
	stop   context.Context // ends when the server stops
	cancel context.CancelFunc
	ready  chan struct{} // closed when clients are served

	self       identity
	verdict    verdicts
	metrics    *serverMetrics
	spans      spans
	neighbours *replica.Neighbours
	peers      *peerapi.Client
	elections  *elections
	inFlight   *inFlight
	reader     *reader
	proposer   *proposer
	versions   versions
	quota      *quota.Quota
	bypass     *bypass
	culprits   *culprit.Finder
	reserve    *quota.Reserve
	disk       disk
	cluster    *clusterService
	leases     *leaseService
}

// assemble makes the parts that several services share. Nothing runs yet.
func assemble(opts Options, parts Parts) *assembly {
	opts.setDefaults()
	status := parts.Log.Status()
	a := &assembly{
		Parts: parts, opts: &opts, ready: make(chan struct{}),
		self:       identity{clusterID: status.ClusterID, memberID: status.MemberID, term: parts.Log.Term},
		metrics:    newServerMetrics(&opts, status.MemberID),
		spans:      newSpans(opts.TracerProvider),
		neighbours: parts.StateMachine.Neighbours(),
		peers:      peerapi.NewClient(parts.PeerTransport),
	}
	a.stop, a.cancel = context.WithCancel(context.Background())
	a.elections = &elections{
		opts: a.opts, log: a.Log, store: a.Store, neighbours: a.neighbours, memberID: a.self.memberID, stop: a.stop,
	}
	a.inFlight = newInFlight(a.opts, a.Store, a.Authority, a.metrics, a.stop)
	a.reader = &reader{opts: a.opts, log: a.Log, store: a.Store, inFlight: a.inFlight, verdict: &a.verdict, duration: a.metrics.rangeRead}
	a.proposer = &proposer{
		opts: a.opts, log: a.Log, store: a.Store, auth: a.Authority, metrics: a.metrics, elections: a.elections,
		spans: a.spans, noRoom: refusals{opts: a.opts},
	}
	a.versions = versions{
		opts: a.opts, log: a.Log, store: a.Store, memberID: a.self.memberID, reader: a.reader, proposer: a.proposer,
		peers: a.peers, stop: a.stop, storage: new(atomic.Pointer[semver.Version]),
	}
	a.reserve = a.newReserve()
	a.disk = disk{log: a.Log, reserve: a.reserve}
	a.quota = a.newQuota()
	a.culprits = a.newCulprits()
	a.bypass = &bypass{opts: a.opts, store: a.Store, proposer: a.proposer, stop: a.stop, withdrawn: map[uint64]int{}}
	a.cluster = a.newCluster()
	a.leases = a.newLeases()
	return a
}

// leads reports whether this member is the leader.
func (a *assembly) leads() bool { return a.Log.Leader() == a.self.memberID }

// hasOthers reports whether the cluster has other members.
func (a *assembly) hasOthers() bool { return len(a.Store.Members()) > 1 }

func (a *assembly) newKV() *kvService {
	return &kvService{
		opts: a.opts, store: a.Store, self: a.self, auth: a.Authority, metrics: a.metrics, spans: a.spans,
		reader: a.reader, proposer: a.proposer, quota: a.quota, bypass: a.bypass, inFlight: a.inFlight, stop: a.stop,
	}
}

func (a *assembly) newWatch() *watchService {
	return &watchService{
		opts: a.opts, store: a.Store, self: a.self, auth: a.Authority, metrics: a.metrics, spans: a.spans, stop: a.stop,
	}
}

func (a *assembly) newLeases() *leaseService {
	return &leaseService{
		opts: a.opts, log: a.Log, store: a.Store, self: a.self, auth: a.Authority, metrics: a.metrics, spans: a.spans,
		ids:       idutil.NewGenerator(uint16(a.self.memberID), a.opts.Clock.Now()),
		elections: a.elections, reader: a.reader, proposer: a.proposer, neighbours: a.neighbours, peers: a.peers,
		quota: a.quota, bypass: a.bypass, lessor: a.Lessor, ready: a.ready, stop: a.stop,
		lead: lessor.NewLeadership(lessor.LeadershipOptions{
			Clock: a.opts.Clock, MemberID: a.self.memberID, ElectionTimeout: a.opts.ElectionTimeout,
			Term: a.Log.Term, Leader: a.Log.Leader, Linearize: a.reader.linearize,
		}),
	}
}

func (a *assembly) newCluster() *clusterService {
	return &clusterService{
		opts: a.opts, log: a.Log, store: a.Store, self: a.self, metrics: a.metrics, elections: a.elections,
		reader: a.reader, neighbours: a.neighbours, peers: a.peers,
	}
}

func (a *assembly) newMaintenance() *maintenanceService {
	return &maintenanceService{
		opts: a.opts, log: a.Log, store: a.Store, self: a.self, reader: a.reader,
		proposer: a.proposer, versions: a.versions, disk: a.disk, quota: a.quota, verdict: &a.verdict, stop: a.stop,
		snapshots: make(chan struct{}, a.opts.snapshotStreams),
	}
}

func (a *assembly) newAuth() *authService {
	return &authService{
		opts: a.opts, self: a.self, auth: a.Authority, reader: a.reader, proposer: a.proposer,
		hashing: semaphore.NewWeighted(int64(max(1, runtime.GOMAXPROCS(0)/2))),
	}
}

func (a *assembly) newGate() *gate {
	counter := func(kind string) versionCounter {
		return versionCounter{vec: a.metrics.ClientRequests, kind: kind, counters: make(map[string]prometheus.Counter)}
	}
	return &gate{
		opts: a.opts, log: a.Log, auth: a.Authority, metrics: a.metrics.rpc, stop: a.stop,
		isLearner: a.neighbours.IsLearner, unary: counter("unary"), stream: counter("stream"),
		calls:   runningCalls{limit: a.opts.maxRunningCalls, refused: refusals{opts: a.opts, count: a.metrics.RefusedCalls}},
		streams: make(map[*openStream]struct{}),
		rejoins: autojoin.IsAutomatic(a.self.memberID),
		verdict: &a.verdict, sentAway: a.metrics.health.SentAway, hasOthers: a.hasOthers, revision: a.Store.Revision,
	}
}

func (a *assembly) newMonitor() *monitor {
	return &monitor{
		opts: a.opts, log: a.Log, store: a.Store, self: a.self, disk: a.disk, peers: a.peers, metrics: a.metrics.health,
		ready: a.ready, stop: a.stop, verdict: &a.verdict,
	}
}

// newEndpoints returns the HTTP endpoints for clients. The gateway may be nil.
func (a *assembly) newEndpoints(gateway *gateway) *endpoints {
	return &endpoints{
		opts: a.opts, auth: a.Authority, versions: a.versions, gateway: gateway,
		scrape: &stateGatherer{opts: a.opts, store: a.Store, self: a.self, metrics: a.metrics},
		health: probes{
			opts: a.opts, log: a.Log, store: a.Store, metrics: a.metrics, reader: a.reader, disk: a.disk, ready: a.ready,
			verdict: &a.verdict,
		},
	}
}

func (a *assembly) newPeerEndpoints() *peerEndpoints {
	return &peerEndpoints{
		opts: a.opts, store: a.Store, self: a.self, metrics: a.metrics, reader: a.reader, cluster: a.cluster,
		leases: a.leases, versions: a.versions, verdict: &a.verdict, stop: a.stop,
	}
}
