// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/schedule"
	"keelson.io/keelson/backup/ship"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/defaults"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/replica"
	"keelson.io/keelson/server/bootstrap"
	"keelson.io/keelson/server/start"
	"keelson.io/keelson/sqlstore"
)

const (
	// minTTL follows from flags, and not from their defaults. So a replay without the cluster's flags has other leases.
	minTTL    = 15
	heartbeat = time.Second
)

var flags = map[string]string{"heartbeat-interval": "1000", "election-timeout": "10000", "history-retention": "1h,1MiB"}

// process is one run of a member, in the three parts of package server: boot, open, and storeBackups.
type process struct {
	*start.Member
	scenario *scenario
	machine  *machine
	cancel   context.CancelFunc
	// waited says that it has told a reason to wait.
	waited atomic.Bool

	decided chan struct{} // the next three fields are set then
	id      start.Identity
	store   *sqlstore.Store
	err     error

	log     *raftlog.Log // nil unless it is open
	mailbox atomic.Pointer[mailbox]
	leave   func()
	// endBackups is nil unless the shipper and the schedule run.
	endBackups func()
}

// boot begins a start, which ends before the log is opened. listed are the machines of --initial-cluster.
func (sc *scenario) boot(m *machine, dir datadir.Dir, listed []*machine, overruled []string) *process {
	ctx, cancel := context.WithCancel(sc.ctx)
	p := &process{scenario: sc, machine: m, cancel: cancel, decided: make(chan struct{})}
	initial := m.flags(listed)
	p.Member = start.New(start.Options{
		Settings: start.Settings{
			Dir: dir, Cluster: initial, Backups: &archive.Location{Dir: m.link}, LogInterval: sc.interval,
			Overruled: overruled,
		},
		Clock: m.clock, Logger: sc.logger.Named(m.host), AskTimeout: time.Second,
		Discover:  func(context.Context) (bootstrap.InitialCluster, error) { return initial, nil },
		Secure:    func() error { return nil },
		Transport: func() (http.RoundTripper, error) { return m, nil },
		Waits:     func() { p.waited.Store(true) },
	})
	sc.processes = append(sc.processes, p)
	m.network.add(p)
	go func() {
		defer close(p.decided)
		p.err = p.run(ctx)
	}()
	return p
}

func (p *process) run(ctx context.Context) (err error) {
	if p.id, err = p.Identify(ctx); err != nil {
		return err
	}
	now := p.scenario.now
	if err := errors.Join(os.MkdirAll(p.Dir.Data, 0o700), p.Dir.Prepare(ctx, now, zap.NewNop())); err != nil {
		return err
	}
	options := sqlstore.Options{DB: p.Dir.StoreOptions(now, zap.NewNop()), MinLeaseTTL: minTTL, CacheBytes: 1 << 20}
	if p.store, err = sqlstore.Open(p.scenario.ctx, options); err != nil {
		return err
	}
	return p.Admit(ctx, p.id, p.store)
}

func (p *process) hasDecided() bool {
	select {
	case <-p.decided:
		return true
	default:
		return false
	}
}

// starts says whether the process may open its log. One that waits has had the time for two looks at the location.
func (p *process) starts() bool {
	for range 20 {
		if p.hasDecided() {
			return p.err == nil
		}
		p.scenario.pass(40 * time.Millisecond)
	}
	return false
}

// reason returns why the process has not started.
func (p *process) reason() start.Reason {
	if r := p.Process().Reason; r != nil {
		return *r
	}
	if p.hasDecided() {
		return start.Reason{Why: fmt.Sprint(p.err)}
	}
	return start.Reason{}
}

// open opens the log of a process that starts. urls has the peer URLs of the other members.
func (p *process) open(urls map[uint64]string) {
	sc := p.scenario
	box := &mailbox{owner: p, messages: make(chan *raftpb.Message, 256), urls: urls}
	log, err := raftlog.Open(raftlog.Options{
		DataDir: p.Dir.Data, MemberID: p.id.MemberID, ClusterID: p.id.ClusterID, Peers: p.id.Peers,
		Transport: box, TickInterval: heartbeat, ElectionTicks: defaults.ElectionMillis / defaults.HeartbeatMillis,
		SnapshotCount: defaults.SnapshotCount, SnapshotCatchUpEntries: defaults.SnapshotCatchUpEntries,
		MaxSnapshots: defaults.MaxSnapshots, MaxWALs: defaults.MaxWALs,
	}, replica.New(p.store, replica.Options{Clock: sc.now, Logger: zap.NewNop(), MaxLearners: membership.DefaultMaxLearners}))
	sc.check(err)
	p.log = log
	p.mailbox.Store(box)
	go box.deliver(log)
	sc.pass(0)
	_, p.leave = p.ServePeers(nil, nil, log)
}

// campaign ends the election timeout of a member. Raft would draw that time, and not from the seed.
func (p *process) campaign() {
	box := p.mailbox.Load()
	for from := range box.urls { // any peer will do, and an only member needs none
		box.messages <- &raftpb.Message{
			Type: raftpb.MsgTimeoutNow.Enum(), From: new(from), To: new(p.id.MemberID), Term: new(p.log.Term()),
		}
		break
	}
	p.scenario.pass(0)
}

// storeBackups starts a shipper and a schedule that know nothing. The schedule begins after a delay, which stands for
// the time that a snapshot of a large store takes.
func (p *process) storeBackups(delay time.Duration) {
	sc := p.scenario
	log := p.log
	location := archive.Location{Dir: p.machine.link, Session: new(archive.Session)}
	registry := prometheus.NewRegistry()
	shipper := ship.New(ship.Options{
		Clock: p.Clock, Logger: p.Logger, Metrics: metrics.NewShipping(registry, archive.Reasons), Interval: sc.interval,
		Location: location, SnapshotBytes: 1 << 30, Retention: walarchive.Retention(sc.retention), Version: "1", Flags: flags,
		Overruled: p.Overruled, Store: p.store, Log: log, WALDir: p.Dir.WAL, DataDir: p.Dir.Snap(),
	})
	options := schedule.Options{
		Log: shipper, LogRetention: shipper.Retention, Clock: p.Clock, Logger: p.Logger,
		Metrics: metrics.NewSnapshots(registry, archive.Reasons), Times: sc.times, Location: location, Format: sc.format,
		Policy: sc.policy,
		Origin: archive.Origin{
			ClusterID: archive.ID(p.id.ClusterID), MemberID: archive.ID(p.id.MemberID), KeelsonVersion: "1", Flags: flags,
			LogInterval: sc.interval,
		},
		TempDir: p.Dir.Snap(), FreeBytes: func() (uint64, error) { return 1 << 40, nil }, Store: p.store,
		CatchUp: log.ReadIndex, Leads: func() bool { return log.Status().Lead }, LeaderChanged: log.LeaderChanged,
	}
	ctx, cancel := context.WithCancel(sc.ctx)
	var running sync.WaitGroup
	running.Go(func() { shipper.Run(ctx) })
	running.Go(func() {
		select {
		case <-time.After(delay):
			schedule.Run(ctx, options)
		case <-ctx.Done():
		}
	})
	p.endBackups = func() {
		cancel()
		running.Wait()
	}
}

// stopBackups lets the shipper store the rest of the log, and ends it and the schedule.
func (p *process) stopBackups() {
	if p.endBackups != nil {
		p.endBackups()
		p.endBackups = nil
	}
}

// end stops the process, however far it has come. It may be called again.
func (p *process) end() {
	p.stopBackups()
	p.machine.network.remove(p)
	p.cancel()
	<-p.decided
	var err error
	if log := p.log; log != nil {
		p.log = nil
		p.leave()
		err = log.Stop(p.scenario.ctx)
	}
	if store := p.store; store != nil {
		p.store = nil
		err = errors.Join(err, store.Close(p.scenario.ctx))
	}
	p.scenario.check(err)
}
