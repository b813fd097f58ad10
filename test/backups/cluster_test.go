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
	"testing/synctest"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3"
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

// cluster is one member, and the ledger of its clients.
type cluster struct {
	*life
	ledger
	name  string
	id    archive.ID
	dir   datadir.Dir
	clock *wallClock
	store *sqlstore.Store // nil after the end
	log   *raftlog.Log
	// link leads to the backup location, or during an outage to a plain file.
	link       string
	stopLeader func()
	timeline   archive.ID // 0 until it has one
	// dropped says that a person has removed its log.
	dropped bool
}

// founding returns a new cluster of one member, which no peer can reach.
func (l *life) founding() datadir.Founding {
	return datadir.Founding{
		Identity: disk.Identity{ClusterID: l.random.Uint64(), MemberID: 1},
		Founders: []raft.Peer{{ID: 1, Context: []byte(`{"id":1,"name":"m","peerURLs":["http://localhost:0"]}`)}},
	}
}

// open opens a member as cmd/keelson does, and compares its store with a state. It stores no backups before lead.
func (l *life) open(dir datadir.Dir, f datadir.Founding, want state) *cluster {
	c := &cluster{
		life: l, name: fmt.Sprint("c", len(l.clusters)), id: archive.ID(f.ClusterID), dir: dir, link: l.path("link"),
		clock: &wallClock{Clock: clockwork.NewRealClock()},
	}
	l.clusters = append(l.clusters, c)
	l.check(os.MkdirAll(dir.Data, 0o700))
	l.check(dir.Prepare(l.ctx, l.now, zap.NewNop()))
	var err error
	c.store, err = sqlstore.Open(l.ctx, sqlstore.Options{DB: dir.StoreOptions(l.now, zap.NewNop()), MinLeaseTTL: minTTL, CacheBytes: 1 << 20})
	l.check(err)
	c.log, err = raftlog.Open(raftlog.Options{
		DataDir: dir.Data, MemberID: f.MemberID, ClusterID: f.ClusterID, Peers: f.Founders, TickInterval: 10 * time.Second,
	}, replica.New(c.store, replica.Options{Clock: l.now, Logger: zap.NewNop()}))
	l.check(err)
	l.check(c.log.ReadIndex(l.ctx))
	if diff := l.read(c.store).differs(want); diff != "" {
		l.t.Fatalf("rule 1: %s begins with another store: %s", c.name, diff)
	}
	c.ledger = ledger{{state: want, revision: c.store.Revision(), time: time.Now()}}
	c.connect(true)
	return c
}

// connect begins or ends an outage of the location.
func (c *cluster) connect(up bool) {
	synctest.Wait()
	target := c.location
	if !up {
		target = c.plainFile
	}
	c.check(os.Symlink(target, c.link+".new"))
	c.check(os.Rename(c.link+".new", c.link))
}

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
		Policy: c.policy, Origin: archive.Origin{ClusterID: c.id, MemberID: 1, KeelsonVersion: "1", Flags: flags},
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
	var err error
	c.noteTimeline()
	if c.log != nil {
		err = c.log.Stop(c.ctx)
	}
	err = errors.Join(err, c.store.Close(c.ctx))
	c.store = nil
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
	_, err = archive.Save(c.ctx, c.place, path, archive.Origin{Time: time.Now(), ClusterID: c.id, MemberID: 1})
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
