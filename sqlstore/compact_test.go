// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/sqldb"
)

// TestCompactionStepsAreShort compacts a few keys with very many versions. Writes wait for each step, so one step must
// not remove them all.
func TestCompactionStepsAreShort(t *testing.T) {
	registry := prometheus.NewRegistry()
	f := newFixture(t, func(o *Options) {
		o.Metrics = metrics.NewStore(registry, func() metrics.StoreStats { return metrics.StoreStats{} })
	})
	const keys, versions, steps = 4, removedTogether / 2, 2
	for range versions {
		var entries []Entry
		for key := range keys {
			entries = append(entries, f.entry(put(fmt.Sprint(key), "v")))
		}
		if _, err := f.store.Apply(entries, nil); err != nil {
			t.Fatal(err)
		}
	}
	f.compact(f.store.Revision())
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds" {
			if n := family.GetMetric()[0].GetHistogram().GetSampleCount(); n != steps {
				t.Errorf("%d keys with %d versions each were compacted in %d steps, want %d", keys, versions, n, steps)
			}
			return
		}
	}
	t.Error("no pause was measured")
}

// TestCompacting checks that Stats shows a compaction from its request to its end.
func TestCompacting(t *testing.T) {
	hold := make(chan struct{})
	f := newFixture(t, func(o *Options) {
		o.Observe = func(c registry.Change) {
			if c.Op == registry.OpCompact {
				<-hold
			}
		}
	})
	f.must(put("a", "1"))
	f.must(put("a", "2"))
	done := f.must(compactAt(f.store.Revision())).(*CompactionResult).Done
	if !f.store.Stats().Compacting {
		t.Error("at the beginning, the store is not compacting")
	}
	close(hold)
	<-done
	if f.store.Stats().Compacting {
		t.Error("at the end, the store is still compacting")
	}
}

// TestHurry: a compaction does not rest beside writes if somebody waits for its end or for its space.
func TestHurry(t *testing.T) {
	noSpace := &pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}}
	for name, test := range map[string]struct {
		physical      bool
		before, after func(f *fixture)
		hurries       bool
	}{
		"nobody waits":        {},
		"a client waits":      {physical: true, hurries: true},
		"the store is full":   {before: func(f *fixture) { f.must(noSpace) }, hurries: true},
		"the store gets full": {after: func(f *fixture) { f.must(noSpace) }, hurries: true},
		"the next one waits": {hurries: true, after: func(f *fixture) {
			f.must(put("a", "2"))
			f.must(compactAt(f.store.Revision()))
		}},
		"defragmentation":    {after: func(f *fixture) { f.store.Defragment() }, hurries: true},
		"the disk gets full": {after: func(f *fixture) { f.store.MakeRoom(1, 1) }, hurries: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil)
			f.must(put("a", "1"))
			if test.before != nil {
				test.before(f)
			}
			order := compactAt(f.store.Revision())
			order.Compaction.Physical = test.physical
			f.store.compactor.stop() // the compaction stays unfinished
			f.must(order)
			if test.after != nil {
				test.after(f)
			}
			if hurries := f.store.competing() != f.store.Revision(); hurries != test.hurries {
				t.Errorf("it hurries: %v", hurries)
			}
		})
	}
}

// TestDefragmentDuringCompaction compacts and defragments as operators do, without waiting in between. Afterwards, the
// space of the old versions must be free.
func TestDefragmentDuringCompaction(t *testing.T) {
	f := newFixture(t, nil)
	value := "k8s:enc:" + strings.Repeat("x", 2000) // stays whole
	for i := range 10_000 {
		f.must(put(fmt.Sprint("key-", i%100), value))
	}
	if _, err := f.store.Persist(t.Context()); err != nil {
		t.Fatal(err)
	}
	full := f.store.Stats().DB.TotalBytes
	order := compactAt(f.store.Revision())
	order.Compaction.Physical = false
	compacted := f.must(order).(*CompactionResult).Done
	f.store.Defragment()
	<-compacted
	for deadline := time.Now().Add(20 * time.Second); f.store.Stats().DB.TotalBytes > full/10; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d of %d bytes remain", f.store.Stats().DB.TotalBytes, full)
		}
	}
}

// TestCompactionAtRevision0: a store that was never compacted accepts such a compaction, as etcd does. The compaction
// removes nothing, but it must end, and HashKV must not take its hash for that of the newest revision.
func TestCompactionAtRevision0(t *testing.T) {
	f := newFixture(t, nil)
	f.must(put("a", "1"))
	select {
	case <-f.must(compactAt(0)).(*CompactionResult).Done:
	case <-time.After(30 * time.Second):
		t.Error("the compaction does not end")
	}
	h, err := f.store.HashKV(t.Context(), 0)
	if err != nil || h.HashRevision != f.store.Revision() || h.CompactRevision != 0 {
		t.Errorf("the newest hash: %+v %v", h, err)
	}
}

// TestCompactionDeletesOnce compacts many versions whose rows are all over the database. If it deleted the rows of some
// keys before it has visited the others, it would write the same pages several times.
func TestCompactionDeletesOnce(t *testing.T) {
	const keys, versions = 1000, 30
	var f *fixture
	visited := 0
	f = newFixture(t, func(o *Options) {
		o.Observe = func(c registry.Change) {
			if c.Op != registry.OpCompact {
				return
			}
			if visited++; f.store.db.now().Stats().DeletedRows > 0 {
				t.Errorf("rows were deleted before key %d was visited", visited)
			}
		}
	})
	txn := &pb.TxnRequest{}
	for key := range keys {
		request := &pb.RequestOp_RequestPut{RequestPut: put(fmt.Sprint(key), "v").Put}
		txn.Success = append(txn.Success, &pb.RequestOp{Request: request})
	}
	for range versions {
		f.must(&pb.InternalRaftRequest{Txn: txn})
	}
	f.compact(f.store.Revision())
	if deleted := f.store.db.now().Stats().DeletedRows; visited != keys || deleted != keys*(versions-1) {
		t.Errorf("%d keys were visited and %d rows deleted", visited, deleted)
	}
}

// TestCompactionCommitsFirst compacts a version whose successor is not in SQLite yet. After a crash, the successor is
// applied again, and takes its version number and create_revision from the old row. So the old row must not be deleted
// before the successor is committed.
func TestCompactionCommitsFirst(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.DB.CommitInterval = time.Hour })
	f.store.compactor.stop() // it would hash the rows first, which commits them
	f.must(put("k", "old"))
	if _, err := f.store.Persist(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.must(put("k", "new"))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- f.store.compact(ctx, f.store.Revision(), newPace(f.opts.DB.Clock, f.store.Revision))
	}()
	var stats sqldb.Stats
	until(t, "the old row is to be deleted", func() bool {
		stats = f.store.db.now().Stats()
		return stats.PendingDeletes+stats.DeletedRows > 0
	})
	if stats.CommittedSeq != f.store.seq {
		t.Errorf("row %d is committed, want %d", stats.CommittedSeq, f.store.seq)
	}
	cancel()
	<-ended
}

// TestFailedWriteEndsCompaction: SQLite lacks the batch that could not be written, and the next start applies it again.
// No compaction may delete the rows that the batch has replaced.
func TestFailedWriteEndsCompaction(t *testing.T) {
	f := newFixture(t, nil)
	if err := f.store.db.now().Abandon(); err != nil {
		t.Fatal(err)
	}
	if _, err := f.store.Apply([]Entry{f.entry(put("k", "v"))}, nil); !errors.Is(err, sqldb.ErrClosed) {
		t.Fatalf("apply without a database: %v", err)
	}
	within(t, "the compactor", func() error {
		<-f.store.compactor.done
		return nil
	})
}
