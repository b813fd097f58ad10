// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"cmp"
	"context"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/lessor"
	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/internal/defaults"
	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/server/bootstrap"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/testcases"
)

func TestMain(m *testing.M) {
	testcases.SmallSegments()
	goleak.VerifyTestMain(m)
}

// node is a whole server in this process: store, log and API on a port.
type node struct {
	*Server
	*assembly
	t      testing.TB
	dir    string
	store  *sqlstore.Store
	log    *raftlog.Log
	lessor *lessor.Lessor
	addr   string
	serve  chan error
	closed bool
}

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// startNode starts a cluster of one node on dir, which may have the data of an earlier node.
func startNode(t testing.TB, dir string, opts Options) *node {
	t.Helper()
	return startNodeOver(t, dir, opts, func(l *raftlog.Log) Log { return l })
}

// startNodeOver is startNode with something between server and log.
func startNodeOver(t testing.TB, dir string, opts Options, over func(*raftlog.Log) Log) *node {
	t.Helper()
	n := newNode(t, dir, opts, over)
	n.open()
	return n
}

// withFlags gives the fields that a test leaves at zero the defaults of their flags. Keepalives and periodic checks
// stay off.
func withFlags(o Options) Options {
	o.ElectionTimeout = cmp.Or(o.ElectionTimeout, defaults.ElectionMillis*time.Millisecond)
	o.MaxRequestBytes = cmp.Or(o.MaxRequestBytes, defaults.MaxRequestBytes)
	o.MaxTxnOps = cmp.Or(o.MaxTxnOps, defaults.MaxTxnOps)
	o.MaxLearners = cmp.Or(o.MaxLearners, membership.DefaultMaxLearners)
	o.QuotaBackendBytes = cmp.Or(o.QuotaBackendBytes, defaults.QuotaBackendBytes)
	o.DiskReserveBytes = cmp.Or(o.DiskReserveBytes, space.DefaultReserve)
	o.WatchProgressInterval = cmp.Or(o.WatchProgressInterval, defaults.WatchProgressInterval)
	o.WarningApplyDuration = cmp.Or(o.WarningApplyDuration, defaults.WarningApplyDuration)
	o.WarningUnaryRequestDuration = cmp.Or(o.WarningUnaryRequestDuration, defaults.WarningUnaryRequestDuration)
	// No test reaches these limits, unless it sets them.
	o.RangeBytesInFlight = cmp.Or(o.RangeBytesInFlight, 1<<30)
	o.SnapshotStallTimeout = cmp.Or(o.SnapshotStallTimeout, time.Hour)
	return o
}

// machineOptions returns the options of the state machine that goes with a server.
func machineOptions(o Options) replica.Options {
	return replica.Options{Clock: o.Clock, Logger: o.Logger, MaxLearners: o.MaxLearners, WarningApplyDuration: o.WarningApplyDuration}
}

// electionTicks is the number of heartbeats in an election timeout.
const electionTicks = defaults.ElectionMillis / defaults.HeartbeatMillis

// revokeAgainAfter is how long the revocation of a lease may take before it is proposed again.
const revokeAgainAfter = 3 * time.Second

// newNode is startNodeOver, but the node does not serve clients until open.
func newNode(t testing.TB, dir string, opts Options, over func(*raftlog.Log) Log, limits ...quota.Limit) *node {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	initial := bootstrap.InitialCluster{
		Name: "test", Members: "test=http://127.0.0.1:2380", Token: "token",
		AdvertisePeerURLs: []string{"http://127.0.0.1:2380"},
	}
	identity, err := initial.Identity(testContext(t))
	must(err)
	n := &node{t: t, dir: dir, serve: make(chan error, 1)}
	n.lessor = lessor.New(lessor.Options{RetryInterval: revokeAgainAfter})
	users, err := authority.New(authority.Options{Token: authority.SimpleToken, BcryptCost: bcrypt.MinCost})
	must(err)
	ledger := quota.NewLedger(limits)
	n.store, err = sqlstore.Open(testContext(t), sqlstore.Options{
		DB:        sqldb.Options{Path: filepath.Join(dir, "keelson.db"), Clock: clockwork.NewRealClock()},
		OnLease:   ObserveLeases(n.lessor),
		Authority: users,
		Observe:   ledger.Observe,
		History:   past.Retention{Age: time.Hour, Bytes: 1 << 20, Resources: map[string]time.Duration{"secrets": 0}},
	})
	must(err)
	if opts.ElectionTimeout == 0 {
		opts.ElectionTimeout = 20 * time.Second // Requests may take long on a busy machine.
	}
	opts = withFlags(opts)
	opts.Name, opts.ClientURLs = "test", []string{"http://127.0.0.1:2379"}
	registry := prometheus.NewRegistry()
	opts.Registerer, opts.Gatherer = registry, prometheus.Gatherers{registry, prometheus.DefaultGatherer}
	RestoreLeases(n.lessor, n.store)
	machine := replica.New(n.store, machineOptions(opts))
	n.log, err = raftlog.Open(raftlog.Options{
		DataDir: dir, MemberID: identity.MemberID, ClusterID: identity.ClusterID, Peers: identity.Peers,
		TickInterval: 10 * time.Millisecond, ElectionTicks: electionTicks, ProposalTimeout: time.Minute,
		SnapshotCount: defaults.SnapshotCount, SnapshotCatchUpEntries: defaults.SnapshotCatchUpEntries,
	}, machine)
	must(err)
	n.assembly = assemble(opts, Parts{
		Store: n.store, Log: over(n.log), StateMachine: machine, Lessor: n.lessor, Authority: users, Ledger: ledger,
	})
	n.Server, err = n.start()
	must(err)
	return n
}

// open serves clients, and returns when the node is ready.
func (n *node) open() {
	n.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	n.addr = l.Addr().String()
	go func() { n.serve <- n.Serve(l, nil) }()
	n.t.Cleanup(n.close)
	select {
	case <-n.Ready():
	case <-testContext(n.t).Done():
		n.t.Fatal("not ready")
	}
}

// close stops everything in the order of the server's process.
func (n *node) close() {
	if n.closed {
		return
	}
	n.closed = true
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		n.t.Errorf("stop: %v", err)
	}
	if err := <-n.serve; err != nil {
		n.t.Errorf("serve: %v", err)
	}
	if err := n.log.Stop(ctx); err != nil {
		n.t.Errorf("stop the log: %v", err)
	}
	n.lessor.Close()
	if err := n.store.Close(ctx); err != nil {
		n.t.Errorf("close the store: %v", err)
	}
}

// client returns a client of the node. The test closes it before the node.
func (n *node) client() *clientv3.Client {
	n.t.Helper()
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{n.addr}, DialTimeout: time.Minute, Logger: zap.NewNop(),
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = c.Close() }) // its context may have ended, which is an error to it
	return c
}

// eventually polls until cond holds.
func eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !cond(); {
		if time.Now().After(deadline) {
			t.Fatalf("not reached: %s", what)
		}
		time.Sleep(2 * time.Millisecond)
	}
}
