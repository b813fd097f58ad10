// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/crypto/bcrypt"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/etcdapi/lessor"
	"keelson.io/keelson/internal/defaults"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/peer"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/server/bootstrap"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
)

// trio is a cluster of three members in this process. Raft's messages go through channels, questions about leases and
// hashes through HTTP.
type trio struct {
	t       *testing.T
	members []*third
	readers sync.WaitGroup
}

// third is one member of a trio.
type third struct {
	*Server
	*assembly
	name   string
	id     uint64
	store  *sqlstore.Store
	log    *raftlog.Log
	lessor *lessor.Lessor
	users  *authority.Authority
	// time is the lessor's clock; paused stops raft's, and all messages.
	time   *clockwork.FakeClock
	paused atomic.Bool
	peer   *httptest.Server
	addr   string // of clients
	inbox  chan *raftpb.Message
	strays atomic.Bool // see strayMachine
	isEtcd atomic.Bool // see link.Kind
	logs   *observer.ObservedLogs
	serve  chan error
	dbPath string
}

// trioOptions are the options of a trio.
type trioOptions struct {
	checkpointInterval time.Duration
	// clocks has the initial times of the lessors' clocks by name. Default: the same for all.
	clocks map[string]time.Time
	// quotaBytes is QuotaBackendBytes of all members.
	quotaBytes int64
}

// link is a member's connection to the others.
type link struct {
	trio *trio
	from *third
}

func (l link) Send(messages []*raftpb.Message) {
	for _, m := range messages {
		to := l.trio.byID(m.GetTo())
		if to == nil || to.paused.Load() || l.from.paused.Load() {
			continue
		}
		select {
		case to.inbox <- m:
		default:
		}
	}
}

func (l link) AddPeer(uint64, []string)    {}
func (l link) UpdatePeer(uint64, []string) {}
func (l link) RemovePeer(uint64)           {}
func (l link) RemoveAllPeers()             {}

// ActiveSince returns a time long ago for a running member of the trio.
func (l link) ActiveSince(id uint64) time.Time {
	if m := l.trio.byID(id); m != nil && !m.paused.Load() {
		return time.Unix(1, 0)
	}
	return time.Time{}
}

// Kind returns Keelson for all members but those that pretend to be an etcd.
func (l link) Kind(_ context.Context, id uint64) (peer.Kind, error) {
	if l.trio.byID(id).isEtcd.Load() {
		return peer.Etcd, nil
	}
	return peer.Keelson, nil
}

func (l link) SendSnapshot(_ *raftpb.Message, s *raftlog.StateSnapshot) { _ = s.Body.Close() }

// pausedClock is raft's clock in a process that can be stopped.
type pausedClock struct {
	clockwork.Clock
	paused *atomic.Bool
}

func (c pausedClock) NewTicker(d time.Duration) clockwork.Ticker {
	t := &pausedTicker{Ticker: c.Clock.NewTicker(d), c: make(chan time.Time, 1), done: make(chan struct{})}
	go func() {
		for {
			select {
			case now := <-t.Ticker.Chan():
				if c.paused.Load() {
					continue
				}
				select {
				case t.c <- now:
				default:
				}
			case <-t.done:
				return
			}
		}
	}()
	return t
}

type pausedTicker struct {
	clockwork.Ticker
	c    chan time.Time
	done chan struct{}
}

func (t *pausedTicker) Chan() <-chan time.Time { return t.c }
func (t *pausedTicker) Stop() {
	t.Ticker.Stop()
	close(t.done)
}

func startTrio(t *testing.T, opts trioOptions) *trio {
	t.Helper()
	c := &trio{t: t}
	var initial []string
	for _, name := range []string{"anna", "ben", "cleo"} {
		m := &third{
			name: name, time: clockwork.NewFakeClock(), inbox: make(chan *raftpb.Message, 4096), serve: make(chan error, 1),
			peer: httptest.NewUnstartedServer(nil),
		}
		if at, ok := opts.clocks[name]; ok {
			m.time = clockwork.NewFakeClockAt(at)
		}
		initial = append(initial, name+"="+m.url())
		c.members = append(c.members, m)
	}
	identities := make([]bootstrap.Identity, len(c.members))
	for i, m := range c.members {
		var err error
		identities[i], err = bootstrap.InitialCluster{
			Name: m.name, Members: strings.Join(initial, ","), Token: "trio", AdvertisePeerURLs: []string{m.url()},
		}.Identity(testContext(t))
		if err != nil {
			t.Fatal(err)
		}
	}
	// This comes before any log runs, because the logs send messages.
	for i, m := range c.members {
		c.openStore(m, opts)
		m.id = identities[i].MemberID
	}
	for i, m := range c.members {
		c.startMember(m, identities[i], opts)
	}
	for _, m := range c.members {
		select {
		case <-m.Ready():
		case <-testContext(t).Done():
			t.Fatalf("%s is not ready", m.name)
		}
	}
	return c
}

func (m *third) url() string { return "http://" + m.peer.Listener.Addr().String() }

func (c *trio) openStore(m *third, opts trioOptions) {
	c.t.Helper()
	var err error
	m.lessor = lessor.New(lessor.Options{Clock: m.time, CheckpointInterval: opts.checkpointInterval, RetryInterval: revokeAgainAfter})
	m.dbPath = filepath.Join(c.t.TempDir(), "keelson.db")
	m.users, err = authority.New(authority.Options{Token: authority.SimpleToken, BcryptCost: bcrypt.MinCost})
	if err != nil {
		c.t.Fatal(err)
	}
	m.store, err = sqlstore.Open(testContext(c.t), sqlstore.Options{
		DB: sqldb.Options{Path: m.dbPath, Clock: clockwork.NewRealClock()}, OnLease: ObserveLeases(m.lessor), Authority: m.users,
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

// electionTimeout is that of a trio. It is long enough for a busy machine.
const electionTimeout = 400 * time.Millisecond

func (c *trio) startMember(m *third, identity bootstrap.Identity, opts trioOptions) {
	c.t.Helper()
	must := func(err error) {
		c.t.Helper()
		if err != nil {
			c.t.Fatal(err)
		}
	}
	core, logs := observer.New(zap.InfoLevel)
	m.logs = logs
	registry := prometheus.NewRegistry()
	api := withFlags(Options{
		Name: m.name, ClientURLs: []string{"http://127.0.0.1:1"}, ElectionTimeout: electionTimeout, Logger: zap.New(core),
		Registerer: registry, Gatherer: registry, QuotaBackendBytes: opts.quotaBytes,
	})
	RestoreLeases(m.lessor, m.store)
	machine := replica.New(m.store, machineOptions(api))
	machine.Connect(identity.MemberID, link{c, m}, c.t.TempDir())
	var err error
	m.log, err = raftlog.Open(raftlog.Options{
		DataDir: c.t.TempDir(), MemberID: identity.MemberID, ClusterID: identity.ClusterID, Peers: identity.Peers,
		TickInterval: electionTimeout / electionTicks, ElectionTicks: electionTicks,
		SnapshotCount: defaults.SnapshotCount, SnapshotCatchUpEntries: defaults.SnapshotCatchUpEntries,
		Clock: pausedClock{clockwork.NewRealClock(), &m.paused}, Transport: link{c, m},
		UnsafeNoFsync: true, // a leader whose disk is slow hands leadership over
	}, strayMachine{machine, &m.strays})
	must(err)
	stop := make(chan struct{})
	c.readers.Go(func() {
		for {
			select {
			case msg := <-m.inbox:
				if err := m.log.Step(context.Background(), msg); err != nil && !errors.Is(err, raftlog.ErrStopped) &&
					!errors.Is(err, raft.ErrProposalDropped) && !errors.Is(err, raft.ErrStepPeerNotFound) {
					c.t.Errorf("%s: step %v: %v", m.name, msg.GetType(), err)
				}
			case <-stop:
				return
			}
		}
	})
	transport := &http.Transport{}
	m.assembly = assemble(api, Parts{
		Store: m.store, Log: m.log, StateMachine: machine, Lessor: m.lessor, PeerTransport: transport, Authority: m.users,
	})
	m.Server, err = m.start()
	must(err)
	mux := http.NewServeMux() // tests put handlers of their own before it
	mux.Handle("/", m.PeerHandler(http.NotFoundHandler()))
	m.peer.Config.Handler = mux
	m.peer.Start()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	m.addr = l.Addr().String()
	go func() { m.serve <- m.Serve(l, nil) }()
	c.t.Cleanup(func() {
		m.close(c.t)
		close(stop)
		transport.CloseIdleConnections()
	})
}

func (m *third) close(t *testing.T) {
	// A leader without followers cannot finish everything. A store that another process wrote to has ended.
	expected := func(err error) bool {
		return err == nil || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, sqldb.ErrForeignWrite)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := m.Stop(ctx); !expected(err) {
		t.Errorf("stop %s: %v", m.name, err)
	}
	if err := <-m.serve; err != nil {
		t.Errorf("serve %s: %v", m.name, err)
	}
	m.peer.Close()
	if err := m.log.Stop(ctx); !expected(err) {
		t.Errorf("stop the log of %s: %v", m.name, err)
	}
	if err := m.store.Close(context.Background()); !expected(err) {
		t.Errorf("close the store of %s: %v", m.name, err)
	}
}

func (c *trio) byID(id uint64) *third {
	for _, m := range c.members {
		if m.id == id {
			return m
		}
	}
	return nil
}

// leader returns the leader of all running members, once its lessor is primary.
func (c *trio) leader() *third {
	c.t.Helper()
	var leader *third
	eventually(c.t, "a leader whose lessor is primary", func() bool {
		leader = nil
		for _, m := range c.members {
			if m.paused.Load() {
				continue
			}
			of := c.byID(m.log.Leader())
			if of == nil || of.paused.Load() || leader != nil && leader != of {
				return false
			}
			leader = of
		}
		return leader.lessor.Primary()
	})
	return leader
}

// followers returns the running members that do not lead.
func (c *trio) followers() []*third {
	c.t.Helper()
	leader := c.leader()
	var all []*third
	for _, m := range c.members {
		if m != leader && !m.paused.Load() {
			all = append(all, m)
		}
	}
	return all
}

func (c *trio) client(m *third) *clientv3.Client {
	c.t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{m.addr}, DialTimeout: time.Minute, Logger: zap.NewNop()})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

// pass advances the clocks of all lessors, in steps that are too short to count as a stall.
func (c *trio) pass(d time.Duration) {
	const step = 500 * time.Millisecond
	for ; d > 0; d -= step {
		for _, m := range c.members {
			if !m.paused.Load() {
				m.time.Advance(min(d, step))
			}
		}
		time.Sleep(time.Millisecond) // for the sweepers
	}
}

// caughtUp waits until all running members have applied the same entries.
func (c *trio) caughtUp() {
	c.t.Helper()
	eventually(c.t, "all have applied the same", func() bool {
		first := uint64(0)
		for _, m := range c.members {
			index, _ := m.store.Applied()
			switch {
			case m.paused.Load():
			case first == 0:
				first = index
			case first != index:
				return false
			}
		}
		return true
	})
}

func (m *third) String() string { return fmt.Sprintf("%s (%x)", m.name, m.self.memberID) }
