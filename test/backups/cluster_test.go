// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/internal/backup/ship"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/schedule"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/replica"
	"keelson.io/keelson/sqlstore/wire"
)

// minTTL follows from flags, and not from their defaults. So a replay without the cluster's flags has other leases.
const minTTL = 15

var flags = map[string]string{"heartbeat-interval": "1000", "election-timeout": "10000", "history-retention": "1h,1MiB"}

// wallClock is a member's clock, which may be wrong. Its timers are right, as those of a machine are.
type wallClock struct {
	clockwork.Clock
	offset atomic.Int64
}

func (c *wallClock) Now() time.Time                  { return time.Now().Add(time.Duration(c.offset.Load())) }
func (c *wallClock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }
func (c *wallClock) Until(t time.Time) time.Duration { return t.Sub(c.Now()) }

// cluster is one member, and the ledger of its clients. A recovery makes a new one with the same ids.
type cluster struct {
	*life
	*machine
	ledger
	name string
	// cause says what has made it, and first is the store with which it must begin.
	cause      string
	first      state
	id, member archive.ID
	dir        datadir.Dir
	process    *process
	store      *sqlstore.Store // nil unless it runs
	log        *raftlog.Log
	leave      func()
	stopLeader func()
	timeline   archive.ID // 0 until it has one
	older      *remnant   // an image of its disk, or nil
	// dropped says that a person has removed its log, and beganLate that its clock was behind at its first start.
	dropped, beganLate bool
}

// founding returns a new cluster of one machine.
func (l *life) founding(m *machine) datadir.Founding {
	id, err := m.flags(nil).Identity(l.ctx)
	l.check(err)
	return datadir.Founding{Identity: disk.Identity{ClusterID: id.ClusterID, MemberID: id.MemberID}, Founders: id.Peers}
}

func (l *life) newCluster(cause string, m *machine, dir datadir.Dir, first state) *cluster {
	l.made++
	return &cluster{life: l, machine: m, name: fmt.Sprint("c", l.made-1), cause: cause, first: first, dir: dir}
}

// start opens a member that has no reason to wait, and compares its store with the ledger. It stores no backups before
// lead.
func (c *cluster) start() {
	p := c.boot(c.machine, c.dir)
	if !p.starts() || p.waited.Load() {
		c.t.Fatalf("rule 5: %s is kept from starting: %+v\n%s", c.name, p.reason(), c.look())
	}
	log, err := raftlog.Open(raftlog.Options{
		DataDir: c.dir.Data, MemberID: p.id.MemberID, ClusterID: p.id.ClusterID, Peers: p.id.Peers, TickInterval: 10 * time.Second,
	}, replica.New(p.store, replica.Options{Clock: c.now, Logger: zap.NewNop()}))
	c.check(err)
	c.process, c.store, c.log, c.id, c.member = p, p.store, log, archive.ID(p.id.ClusterID), archive.ID(p.id.MemberID)
	if c.ledger == nil {
		c.ledger = ledger{{state: c.first, revision: c.store.Revision(), time: time.Now()}}
		c.clusters, c.beganLate = append(c.clusters, c), c.clock.offset.Load() < 0
	}
	err = log.ReadIndex(c.ctx)
	_, c.leave = p.Attend(nil, nil, func() bool { return log.Leader() != 0 })
	c.check(err)
	if diff := c.read(c.store).differs(c.last().state); diff != "" {
		c.t.Fatalf("rule 1: %s begins with another store: %s", c.name, diff)
	}
}

func (c *cluster) connect(up bool) { c.setLink(c.machine, up) }

// lead starts a shipper and a schedule that know nothing, as those of a new leader. The schedule begins after a
// delay, which stands for the time that a snapshot of a large store takes.
func (c *cluster) lead(delay time.Duration) {
	location, logger := archive.Location{Dir: c.link, Session: new(archive.Session)}, c.logger.Named(c.name)
	registry := prometheus.NewRegistry()
	shipper := ship.New(ship.Options{
		Clock: c.clock, Logger: logger, Metrics: metrics.NewShipping(registry, archive.Reasons), Interval: c.interval,
		Location: location, SnapshotBytes: 1 << 30, Retention: timeline.Retention(c.retention), Version: "1", Flags: flags,
		Store: c.store, Log: c.log, WALDir: c.dir.WAL, DataDir: c.dir.Snap(),
	})
	options := schedule.Options{
		Log: shipper, LogRetention: shipper.Retention, Clock: c.clock, Logger: logger,
		Metrics: metrics.NewSnapshots(registry, archive.Reasons), Times: c.times, Location: location, Format: c.format,
		Policy:  c.policy,
		Origin:  archive.Origin{ClusterID: c.id, MemberID: c.member, KeelsonVersion: "1", Flags: flags, LogInterval: c.interval},
		TempDir: c.dir.Snap(), FreeBytes: func() (uint64, error) { return 1 << 40, nil }, Store: c.store,
		CatchUp: c.log.ReadIndex, Leads: func() bool { return c.log.Status().Lead }, LeaderChanged: c.log.LeaderChanged,
	}
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	running.Go(func() { shipper.Run(ctx) })
	running.Go(func() {
		select {
		case <-time.After(delay):
			schedule.Run(ctx, options)
		case <-ctx.Done():
		}
	})
	c.stopLeader = func() {
		cancel()
		running.Wait()
	}
	c.pass(0)
}

// stop ends the member. One that is killed does not store the rest of its log.
func (c *cluster) stop(killed bool) {
	if c.store == nil {
		return
	}
	if c.stopLeader != nil {
		if killed {
			c.connect(false)
		}
		c.stopLeader()
	}
	c.noteTimeline()
	c.leave()
	err := c.log.Stop(c.ctx)
	c.store, c.stopLeader = nil, nil
	c.process.end()
	c.check(err)
}

// propose sends a request, and notes in the ledger what it should have done.
func (c *cluster) propose(kind wire.Kind, request proto.Message, effect func(*record)) {
	c.pass(time.Duration(2+c.random.IntN(40)) * time.Millisecond) // no two requests have one time
	raw, err := proto.Marshal(request)
	c.check(err)
	header := wire.EntryHeader{ID: c.random.Uint64() | 1, Time: c.clock.Now().UnixMilli()}
	applied, _ := c.store.Applied()
	outcome, err := c.log.Propose(c.ctx, header.ID, wire.AppendInternal(nil, header, kind, raw))
	c.check(err)
	c.check(outcome.(*sqlstore.Outcome).Err)
	before := c.last()
	r := &record{state: before.clone(), index: applied + 1, revision: before.revision, time: time.Now(), wrong: c.clock.offset.Load() != 0}
	effect(r)
	if got := c.store.Revision(); got != r.revision {
		c.t.Fatalf("%s is at revision %d after %v, and the ledger at %d", c.name, got, request, r.revision)
	}
	c.ledger = append(c.ledger, r)
	if c == c.production() && r.revision != before.revision {
		if r.revision <= c.seen {
			c.t.Fatalf("rule 3: %s gives a write revision %d, and clients have seen %d", c.name, r.revision, c.seen)
		}
		c.seen = r.revision
	}
}

// save stores a snapshot as a person does, who knows no flags.
func (c *cluster) save(format archive.Format) {
	open := c.store.OpenSnapshot
	if format == archive.FormatEtcd {
		open = c.store.OpenBackend
	}
	s, err := open(c.ctx)
	c.check(err)
	data, err := io.ReadAll(s.Body)
	path := c.path("saved")
	c.check(errors.Join(err, s.Body.Close(), os.WriteFile(path, data, 0o600)))
	_, err = archive.Save(c.ctx, c.place, path, archive.Origin{Time: time.Now(), ClusterID: c.id, MemberID: c.member})
	c.check(err)
}

// read returns the content of a store.
func (l *life) read(store *sqlstore.Store) state {
	s := state{map[string]version{}, map[int64]int64{}}
	all, err := store.Range(l.ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	l.check(err)
	for _, encoded := range all.KVs {
		kv, err := wire.ParseKeyValue(encoded)
		l.check(err)
		s.keys[string(kv.Key)] = version{string(kv.Value), kv.Lease, kv.CreateRevision, kv.ModRevision}
	}
	for _, lease := range store.Leases() {
		s.leases[lease.ID] = lease.TTL
	}
	return s
}
