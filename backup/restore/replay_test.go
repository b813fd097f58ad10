// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

var rounds = flag.Int("rounds", 2, "Compactions in TestLongLog, with 1000 writes each.")

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func second(n int) time.Time { return epoch.Add(time.Duration(n) * time.Second) }

// cluster is a store that archives its WAL. Its clock advances by a second with each entry.
type cluster struct {
	t      *testing.T
	dir    string
	place  archive.Place
	store  *sqlstore.Store
	packer *walarchive.Packer
	at     walarchive.Position
	skew   func(index uint64) time.Duration // of the proposer; -1: an etcd
	files  []string
	data   []string // of the snapshots
	hashes map[int64]uint32
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newCluster(t *testing.T, dir string, id archive.ID) *cluster {
	c := &cluster{t: t, dir: dir, packer: walarchive.NewPacker(nil), at: walarchive.Begin(id, 0), skew: func(uint64) time.Duration { return 0 }}
	c.place = must(archive.Location{Dir: dir}.Open(t.Context(), clockwork.NewRealClock()))
	c.store = must(sqlstore.Open(t.Context(), sqlstore.Options{DB: sqldb.Options{Path: filepath.Join(t.TempDir(), "db"), Clock: clockwork.NewRealClock()}}))
	t.Cleanup(func() { _ = c.store.Close(t.Context()) }) // nothing reads it again
	c.packer.Begin(c.at)
	return c
}

func (c *cluster) propose(kind wire.Kind, request proto.Message) sqlstore.Outcome {
	index := c.at.Index + 1
	header := wire.EntryHeader{ID: index}
	if skew := c.skew(index); skew != -1 {
		header.Time = second(int(index)).Add(skew).UnixMilli()
	}
	e := &raftpb.Entry{Index: &index, Term: new(uint64(1)), Data: wire.AppendInternal(nil, header, kind, must(proto.Marshal(request)))}
	c.packer.Add(e)
	c.at.Add(e)
	return must(c.store.Apply([]sqlstore.Entry{{Index: index, Term: 1, Data: e.Data}}, nil))[0]
}

func (c *cluster) puts(n int) {
	for range n {
		c.propose(wire.KindPut, &pb.PutRequest{Key: fmt.Appendf(nil, "/registry/pods/a/%d", c.at.Index%7), Value: fmt.Appendf(nil, "%0500d", c.at.Index)})
		if c.hashes != nil {
			c.hashes[c.store.Revision()] = must(c.store.HashKV(c.t.Context(), 0)).Hash
		}
	}
}

// compact records the hash of the compaction, plus an error.
func (c *cluster) compact(wrong uint32) {
	<-c.propose(wire.KindCompaction, &pb.CompactionRequest{Revision: c.store.Revision() - 2}).Response.(*sqlstore.CompactionResult).Done
	h := c.store.CompactHashes()[0]
	c.packer.AddCheck(walarchive.Check{Revision: h.HashRevision, CompactRevision: h.CompactRevision, HashKV: h.Hash + wrong})
}

func (c *cluster) ship() {
	f, data, err := c.packer.End(c.store.Revision(), second(int(c.at.Index)))
	c.check(errors.Join(err, walarchive.In(c.place).Put(c.t.Context(), f, data)))
	c.files = append(c.files, filepath.Join(c.dir, archive.LogFolder, f.Name()))
	c.packer.Begin(c.at)
}

func (c *cluster) snapshot() { c.save(must(c.store.OpenSnapshot(c.t.Context()))) }

func (c *cluster) save(s *sqlstore.Snapshot) {
	path := filepath.Join(c.t.TempDir(), "db")
	c.check(errors.Join(os.WriteFile(path, must(io.ReadAll(s.Body)), 0o600), s.Body.Close()))
	m := must(archive.Append(c.t.Context(), c.place, path, archive.Origin{Time: second(int(c.at.Index)), ClusterID: 1}, 0))
	m.Timeline = c.at.Timeline
	c.check(os.WriteFile(filepath.Join(c.dir, m.Name+".json"), must(json.Marshal(m)), 0o600))
	c.data = append(c.data, filepath.Join(c.dir, m.Name+".db.zst"))
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// fill ships five files of ten entries. The fifth entry of each is a compaction. Snapshots are at 10 and 30.
func (c *cluster) fill() {
	for i := range 5 {
		c.puts(4)
		c.compact(0)
		c.puts(5)
		if c.ship(); i == 0 || i == 2 {
			c.snapshot()
		}
	}
}

func (c *cluster) restore(m catalog.Moment, id archive.ID) (*Restored, error) {
	plan, err := must(catalog.Read(c.t.Context(), c.place, time.Now())).Plan(c.t.Context(), m, id)
	if err != nil {
		return nil, err
	}
	return (&Builder{Plan: plan}).prepare(c.t.Context(), filepath.Join(c.t.TempDir(), "db"))
}

func TestRevisionsHaveTheirHashes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	c.hashes = map[int64]uint32{}
	c.fill()
	for _, revision := range []int64{10, 14, 15, 28, 29, 46} {
		if r, err := c.restore(catalog.Moment{Revision: revision}, 0); err != nil || r.Moment.Revision != revision || r.Moment.HashKV != c.hashes[revision] {
			t.Errorf("rev:%d has the hash %d: got %+v, %v", revision, c.hashes[revision], r, err)
		}
	}
}

// during returns a clock that is wrong from one entry to another.
func during(first, last uint64, d time.Duration) func(uint64) time.Duration {
	return func(index uint64) time.Duration {
		if first <= index && index <= last {
			return d
		}
		return 0
	}
}

func TestMoments(t *testing.T) {
	remove := func(i int) func(*cluster) { return func(c *cluster) { c.check(os.Remove(c.files[i])) } }
	cut := func(i int) func(*cluster) { return func(c *cluster) { c.check(os.Truncate(c.files[i], 20)) } }
	secondCluster := func(c *cluster) { newCluster(c.t, c.dir, 2).fill() }
	odd := func(d time.Duration) func(uint64) time.Duration {
		return func(index uint64) time.Duration { return d * time.Duration(index%2) }
	}
	for name, test := range map[string]struct {
		skew   func(uint64) time.Duration
		fault  func(*cluster)
		at     catalog.Moment
		id     archive.ID
		index  uint64
		hashes int
		err    error
		offers string
	}{
		"latest":                    {index: 50, hashes: 2},
		"a time":                    {at: catalog.Moment{Time: second(23).Add(time.Millisecond)}, index: 23, hashes: 1},
		"the time of a snapshot":    {at: catalog.Moment{Time: second(10)}, index: 10},
		"before the first snapshot": {at: catalog.Moment{Time: second(9)}, err: catalog.ErrNotCovered, offers: "entry:10"},
		"after the last entry":      {at: catalog.Moment{Revision: 47}, err: catalog.ErrNotCovered, offers: "entry:50"},
		"in a gap":                  {fault: remove(2), at: catalog.Moment{Time: second(25)}, err: catalog.ErrNotCovered, offers: "entry:20 entry:30"},
		"after a gap":               {fault: remove(2), index: 50, hashes: 2},
		"latest beyond a gap":       {fault: remove(3), err: walarchive.ErrGap, offers: "entry:30"},
		"latest beyond damage":      {fault: cut(4), err: walarchive.ErrDamaged, offers: "entry:40"},
		"a time in damage":          {fault: cut(2), at: catalog.Moment{Time: second(25)}, err: walarchive.ErrDamaged, offers: "entry:20 entry:30"},
		"just before damage":        {fault: cut(4), at: catalog.Moment{Index: 40}, index: 40, hashes: 1},
		"a damaged snapshot":        {fault: func(c *cluster) { c.check(os.Truncate(c.data[1], 20)) }, index: 50, hashes: 5},
		"no whole snapshot": {
			fault: func(c *cluster) { c.check(os.Truncate(c.data[0], 20)) }, at: catalog.Moment{Index: 20}, err: archive.ErrDamaged, offers: "entry:30",
		},
		"another hash":       {fault: func(c *cluster) { c.compact(1); c.puts(1); c.ship() }, err: ErrDiffers},
		"a clock ahead":      {skew: odd(3 * time.Minute), at: catalog.Moment{Time: second(24)}, err: catalog.ErrAmbiguous, offers: "entry:24"},
		"a clock behind":     {skew: odd(-3 * time.Minute), at: catalog.Moment{Time: second(24)}, err: catalog.ErrAmbiguous, offers: "entry:25 entry:49"},
		"after a jump ahead": {skew: during(12, 15, 72*time.Hour), at: catalog.Moment{Time: second(33)}, err: catalog.ErrAmbiguous, offers: "entry:11 entry:33"},
		"in a jump ahead":    {skew: during(12, 15, 72*time.Hour), at: catalog.Moment{Time: second(13)}, err: catalog.ErrAmbiguous, offers: "entry:11"},
		"before a jump back": {skew: during(42, 45, -2*time.Hour), at: catalog.Moment{Time: second(23)}, err: catalog.ErrAmbiguous, offers: "entry:23 entry:45"},
		"after a jump back":  {skew: during(12, 15, -2*time.Hour), at: catalog.Moment{Time: second(23)}, index: 23, hashes: 1},
		"a delayed proposal": {skew: odd(-3 * time.Second), at: catalog.Moment{Time: second(22)}, index: 23, hashes: 1},
		"writes of an etcd":  {skew: func(uint64) time.Duration { return -1 }, at: catalog.Moment{Time: second(24)}, err: catalog.ErrAmbiguous, offers: "entry:20 entry:30"},
		"two timelines":      {fault: secondCluster, at: catalog.Moment{Revision: 20}, err: catalog.ErrAmbiguous},
		"two latest ones":    {fault: secondCluster, err: catalog.ErrAmbiguous},
		"one of two":         {fault: secondCluster, id: 2, index: 50, hashes: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 1)
			if test.skew != nil {
				c.skew = test.skew
			}
			if c.fill(); test.fault != nil {
				test.fault(c)
			}
			r, err := c.restore(test.at, test.id)
			if !errors.Is(err, test.err) {
				t.Fatalf("got %v, want %v", err, test.err)
			}
			if err == nil {
				atEntry := r.Index == test.index && r.Moment.RaftIndex == test.index
				if !atEntry || r.Hashes != test.hashes {
					t.Errorf("got entry %d with %d hashes, want %d with %d", r.Moment.RaftIndex, r.Hashes, test.index, test.hashes)
				}
			}
			for _, offered := range strings.Fields(test.offers) {
				if !strings.Contains(err.Error(), "--at "+offered) {
					t.Errorf("%s is not offered: %v", offered, err)
				}
			}
		})
	}
}

// TestPrunedBase removes snapshots after the plan was made, as the leader may at any time.
func TestPrunedBase(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := newCluster(t, t.TempDir(), 1)
	c.fill()
	backups := must(catalog.Read(ctx, c.place, time.Now()))
	build := func() (*Built, error) {
		b := &Builder{Plan: must(backups.Plan(ctx, catalog.Moment{}, 0))}
		return b.Build(ctx, filepath.Join(t.TempDir(), "db"))
	}
	listed := must(archive.List(ctx, c.place))
	c.check(archive.Remove(ctx, c.place, listed[1]))
	if built, err := build(); err != nil || built.Base.RaftIndex != 10 || built.Index != 50 {
		t.Errorf("the earlier snapshot leads to the same entry: got %+v, %v", built, err)
	}
	c.check(archive.Remove(ctx, c.place, listed[0]))
	if _, err := build(); !strings.HasSuffix(fmt.Sprint(err), "Retry the command") {
		t.Errorf("the error does not say what to do: %v", err)
	}
}

// interrupting calls a function at the nth look for its error, which readers take before each read.
type interrupting struct {
	context.Context
	n  atomic.Int32
	do func()
}

func (i *interrupting) Err() error {
	if i.n.Add(-1) == 0 {
		i.do()
	}
	return i.Context.Err()
}

// TestPrunedWhileItIsRead removes a snapshot of etcd's format at each point of a restore. It is read where it lies, so
// it is opened once for its hash, and again for its keys.
func TestPrunedWhileItIsRead(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	c.fill()
	c.save(must(c.store.OpenBackend(t.Context())))
	data := strings.TrimSuffix(c.data[2], ".zst")
	away := filepath.Join(t.TempDir(), "away")
	backups := must(catalog.Read(t.Context(), c.place, time.Now()))
	var base uint64
	for n := int32(1); base != 50; n++ {
		ctx := &interrupting{Context: t.Context(), do: func() { c.check(os.Rename(data, away)) }}
		ctx.n.Store(n)
		b := &Builder{Plan: must(backups.Plan(t.Context(), catalog.Moment{}, 0))}
		written, err := b.writeBase(ctx, filepath.Join(t.TempDir(), "db"))
		if err != nil {
			t.Fatalf("pruned at read %d: %v", n, err)
		}
		if base = written.RaftIndex; base != 50 {
			c.check(os.Rename(away, data))
		}
	}
}

func TestHashOfCorruptMember(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	c.fill()
	c.compact(1)
	c.puts(1)
	c.ship()
	if _, err := c.restore(catalog.Moment{}, 0); !strings.Contains(fmt.Sprint(err), "--ignore-compaction-hashes") {
		t.Fatalf("the error does not name the flag: %v", err)
	}
	plan := must(must(catalog.Read(t.Context(), c.place, time.Now())).Plan(t.Context(), catalog.Moment{}, 0))
	b := &Builder{Plan: plan, IgnoreCompactionHashes: true}
	built := must(b.Build(t.Context(), filepath.Join(t.TempDir(), "db")))
	if built.Index != 52 || len(b.Warnings) != 1 {
		t.Errorf("entry %d, with the warnings %q", built.Index, b.Warnings)
	}
}

// TestLongLog continues a replay from a position that is older than the store, as after a kill.
func TestLongLog(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := newCluster(t, t.TempDir(), 1)
	path := filepath.Join(t.TempDir(), "db")
	c.puts(1)
	c.snapshot()
	for range *rounds {
		c.puts(1000)
		c.compact(0)
		c.ship()
	}
	b := must(catalog.Read(ctx, c.place, time.Now()))
	began := time.Now()
	o := Options{Base: must((&Builder{Plan: must(b.Plan(ctx, catalog.Moment{}, 0))}).writeBase(ctx, path))}
	r := must(Open(ctx, path, o))
	c.check(r.Advance(ctx, b.Log, catalog.Moment{Index: 300}, nil))
	o.From = r.Position()
	c.check(errors.Join(r.Advance(ctx, b.Log, catalog.Moment{Index: 600}, nil), r.Close(ctx)))
	r = must(Open(ctx, path, o))
	c.check(errors.Join(r.Advance(ctx, b.Log, catalog.Moment{}, nil), r.Persist(ctx)))
	t.Logf("%d entries in %s, %d hashes", c.at.Index, time.Since(began), r.checks.compared)
	if got, want := must(r.store.HashKV(ctx, 0)), must(c.store.HashKV(ctx, 0)); got != want || r.Position().Position != c.at {
		t.Errorf("got %v at %v, want %v at %v", got, r.Position(), want, c.at)
	}
	c.check(r.Close(ctx))
}
