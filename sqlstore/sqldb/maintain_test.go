// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/google/go-cmp/cmp"
	"github.com/jonboulle/clockwork"
)

// TestLoad checks the metadata of all rows, their order, and the rest of the state.
func TestLoad(t *testing.T) {
	db := open(t, testOptions(t))
	const n = 30_000
	for seq := int64(1); seq <= n; seq += 100 {
		must(t, db.Write(batchOf(seq, 100)))
	}
	must(t, db.Flush(t.Context()))
	next := int64(1)
	must(t, db.Load(t.Context(), func(rows []RowMeta) error {
		if !slices.IsSortedFunc(rows, func(a, b RowMeta) int { return a.Compare(&b) }) {
			return fmt.Errorf("the chunk from row %d on is not in the order of keys", next)
		}
		slices.SortFunc(rows, func(a, b RowMeta) int { return int(a.Seq - b.Seq) })
		for _, m := range rows {
			r := rowAt(next)
			want := RowMeta{
				Seq: r.Seq, Revision: r.Revision, Sub: r.Sub, Key: string(r.Key), CreateRevision: r.CreateRevision,
				Version: r.Version, Lease: r.Lease, Tombstone: r.Tombstone, ValueSize: int64(len(r.Value)),
			}
			if m != want {
				return fmt.Errorf("row %d: %s", next, cmp.Diff(want, m))
			}
			next++
		}
		return nil
	}))
	if next != n+1 {
		t.Errorf("%d rows were loaded, want %d", next-1, n)
	}
	if applied := verify(t, db, none); applied != n {
		t.Errorf("applied index %d, want %d", applied, n)
	}
}

// TestLoadLongKey covers that the versions of a long key share its memory, also those of different chunks.
func TestLoadLongKey(t *testing.T) {
	db := open(t, testOptions(t))
	key := make([]byte, longKey)
	for i := range int64(8) {
		must(t, db.Write(&Batch{Rows: []Row{{Seq: 1 + i*loadRangeMin/2, Revision: 2 + i, Key: key, CreateRevision: 2, Version: 1 + i}}}))
	}
	must(t, db.Flush(t.Context()))
	memory := map[*byte]int{}
	must(t, db.Load(t.Context(), func(rows []RowMeta) error {
		for _, m := range rows {
			memory[unsafe.StringData(m.Key)]++
		}
		return nil
	}))
	if len(memory) != 1 {
		t.Errorf("the copies of the key, with their versions: %v", memory)
	}
}

// TestRead reads values by sequence number. Deleted rows are omitted.
func TestRead(t *testing.T) {
	db := open(t, testOptions(t))
	must(t, db.Write(batchOf(1, 1000)))
	must(t, db.Flush(t.Context()))
	must(t, db.Delete(t.Context(), []int64{10, 500}))
	seqs := []int64{1, 2, 3, 10, 499, 500, 501, 999}
	got := map[int64]bool{}
	must(t, db.Read(t.Context(), seqs, func(i int, r Row) error {
		if r.Seq != seqs[i] || !sameRow(r, rowAt(r.Seq)) {
			return fmt.Errorf("row %d stands for %d", r.Seq, seqs[i])
		}
		got[r.Seq] = true
		return nil
	}))
	if len(got) != len(seqs)-2 || got[10] || got[500] {
		t.Errorf("read %v", got)
	}
}

// TestSeqOfRevision looks up revisions across the gaps that compactions leave.
func TestSeqOfRevision(t *testing.T) {
	db := open(t, testOptions(t))
	must(t, db.Write(batchOf(1, 1000)))
	must(t, db.Flush(t.Context()))
	var gone []int64
	for seq := int64(1); seq <= 1000; seq++ {
		if seq < 300 || seq%3 == 0 {
			gone = append(gone, seq)
		}
	}
	must(t, db.Delete(t.Context(), gone))
	for rev := int64(1); rev <= 503; rev++ {
		want := int64(1001)
		for seq := int64(1000); seq >= 300; seq-- {
			if seq%3 != 0 && rowAt(seq).Revision >= rev {
				want = seq
			}
		}
		if got, err := db.SeqOfRevision(t.Context(), rev); err != nil || got != want {
			t.Fatalf("revision %d: row %d, %v, want %d", rev, got, err, want)
		}
	}
}

// TestRevisionAt looks up times across the gaps that compactions leave. The first rows have no time, and some of the
// others come from an etcd.
func TestRevisionAt(t *testing.T) {
	db := open(t, testOptions(t))
	b := &Batch{}
	for seq := int64(1); seq <= 100; seq++ {
		row := Row{Seq: seq, Revision: seq + 1, Key: []byte("key"), CreateRevision: 2, Version: seq, Time: seq * 10}
		switch {
		case seq <= 10:
			row.Time = 0
		case seq%4 == 0:
			row.Time = -row.Time
		}
		b.Rows = append(b.Rows, row)
	}
	must(t, db.Write(b))
	must(t, db.Flush(t.Context()))
	must(t, db.Delete(t.Context(), []int64{1, 2, 50, 51, 52, 100}))
	for time, want := range map[int64]int64{1: 0, 109: 0, 110: 12, 119: 12, 120: 13, 499: 50, 500: 50, 529: 50, 530: 54, 990: 100, 5000: 100} {
		if got, err := db.RevisionAt(t.Context(), time); err != nil || got != want {
			t.Errorf("at %d: revision %d, %v, want %d", time, got, err, want)
		}
	}
	for rev, want := range map[int64]int64{1: 110, 12: 110, 51: 530, 54: 530, 100: 990, 101: 0} {
		if got, err := db.TimeOf(t.Context(), rev); err != nil || got != want {
			t.Errorf("revision %d: time %d, %v, want %d", rev, got, err, want)
		}
	}
	must(t, db.Delete(t.Context(), []int64{3, 4, 5, 6, 7, 8, 9, 10}))
	if got, err := db.RevisionAt(t.Context(), 109); err != nil || got != 0 {
		t.Errorf("before the first row: revision %d, %v, want 0", got, err)
	}
}

// TestRevisionAtWithWrongTimes looks up times of a machine whose clock was wrong for some writes.
func TestRevisionAtWithWrongTimes(t *testing.T) {
	for _, wrong := range []struct{ from, to, time int64 }{
		{40, 60, 5},     // after a reboot
		{1, 10, 100000}, // at the beginning
	} {
		db := open(t, testOptions(t))
		b := &Batch{}
		for seq := int64(1); seq <= 100; seq++ {
			row := Row{Seq: seq, Revision: seq + 1, Key: []byte("key"), CreateRevision: 2, Version: seq, Time: 1000 + seq}
			if wrong.from <= seq && seq <= wrong.to {
				row.Time = wrong.time
			}
			b.Rows = append(b.Rows, row)
		}
		must(t, db.Write(b))
		for _, seq := range []int64{20, 39, 61, 80, 100} {
			if got, err := db.RevisionAt(t.Context(), 1000+seq); err != nil || got != seq+1 {
				t.Errorf("rows %d to %d have the time %d: at %d is revision %d, %v, want %d", wrong.from, wrong.to, wrong.time, 1000+seq, got, err, seq+1)
			}
		}
	}
}

// TestVacuum checks that the space of deleted rows is returned without blocking a call, and that the other rows remain.
func TestVacuum(t *testing.T) {
	o := testOptions(t)
	o.vacuumMinBytes = 1 << 20
	db := open(t, o)
	const n = 20_000
	for seq := int64(1); seq <= n; seq += 500 {
		must(t, db.Write(batchOf(seq, 500)))
	}
	_, err := db.Persist(t.Context())
	must(t, err)
	full := db.Stats().TotalBytes
	gone := func(seq int64) bool { return seq%10 != 0 }
	var seqs []int64
	for seq := int64(1); seq <= n; seq++ {
		if gone(seq) {
			seqs = append(seqs, seq)
		}
	}
	must(t, db.Delete(t.Context(), seqs))
	db.Vacuum()
	eventually(t, "the file shrinks", func() bool {
		s := db.Stats()
		return !s.Vacuuming && s.TotalBytes < full/3
	})
	verify(t, db, gone)
}

// TestSparePages checks that free pages stay in the file for the rows after a compaction, and are returned if no such
// rows come.
func TestSparePages(t *testing.T) {
	o := testOptions(t)
	clock := clockwork.NewFakeClock()
	o.Clock, o.vacuumMinBytes = clock, 1<<20
	db := open(t, o)
	const n = 10_000
	fill := func(from int64) {
		for seq := from; seq < from+n; seq += 500 {
			must(t, db.Write(batchOf(seq, 500)))
		}
		must(t, db.Flush(t.Context()))
	}
	empty := func(from int64) {
		seqs := make([]int64, n)
		for i := range seqs {
			seqs[i] = from + int64(i)
		}
		must(t, db.Delete(t.Context(), seqs))
	}
	fill(1)
	full := db.Stats().TotalBytes
	for cycle := range int64(5) {
		empty(1 + cycle*n)
		clock.Advance(spareTime / 2)
		fill(1 + (cycle+1)*n)
		clock.Advance(spareTime / 2)
	}
	if s := db.Stats(); s.VacuumedPages != 0 || s.TotalBytes > full*5/4 {
		t.Errorf("%d pages were returned between the compactions, and the file grew from %d to %d bytes", s.VacuumedPages, full, s.TotalBytes)
	}
	empty(1 + 5*n)
	eventually(t, "the file shrinks", func() bool {
		clock.Advance(spareTime / 2)
		s := db.Stats()
		return !s.Vacuuming && s.TotalBytes < full/3
	})
}

// TestSparePagesBesideRows checks that free pages are returned although new rows always wait for their transaction.
func TestSparePagesBesideRows(t *testing.T) {
	o := testOptions(t)
	clock := clockwork.NewFakeClock()
	o.Clock, o.CommitInterval, o.vacuumMinBytes = clock, 1000*time.Hour, 1<<20
	o.Hurry = func() bool { return true }
	db := open(t, o)
	const n = 3000
	must(t, db.Write(batchOf(1, n)))
	must(t, db.Flush(t.Context()))
	seqs := make([]int64, n)
	for i := range seqs {
		seqs[i] = int64(i) + 1
	}
	deleted := make(chan error, 1)
	go func() { deleted <- db.Delete(t.Context(), seqs) }()
	eventually(t, "the rows are deleted", func() bool {
		clock.Advance(deleteEvery)
		return len(deleted) > 0
	})
	must(t, <-deleted)
	must(t, db.Write(batchOf(n+1, 1)))
	eventually(t, "the file shrinks", func() bool {
		clock.Advance(spareTime / 2)
		return db.Stats().VacuumedPages > 0
	})
	if waiting := db.Stats().BacklogRows; waiting != 1 {
		t.Errorf("%d rows wait", waiting)
	}
}

// TestDeletionBesideRows checks that new rows take the pages of rows that are deleted at the same time, so that these
// pages are not written for the deletion alone.
func TestDeletionBesideRows(t *testing.T) {
	o := testOptions(t)
	o.Clock, o.CommitInterval, o.CheckpointBytes = clockwork.NewFakeClock(), time.Hour, 1<<30
	db := open(t, o)
	const n = 10_000
	must(t, db.Write(batchOf(1, n)))
	_, err := db.Persist(t.Context())
	must(t, err)
	full := db.Stats()
	seqs := make([]int64, n)
	for i := range seqs {
		seqs[i] = int64(i) + 1
	}
	deleted := make(chan error, 1)
	go func() { deleted <- db.Delete(t.Context(), seqs) }()
	eventually(t, "the deletion waits", func() bool { return db.Stats().PendingDeletes == n })
	for seq := int64(n + 1); seq <= 2*n; seq += 1000 {
		must(t, db.Write(batchOf(seq, 1000)))
		must(t, db.Flush(t.Context()))
	}
	must(t, <-deleted)
	s := db.Stats()
	if s.TotalBytes > full.TotalBytes*5/4 || s.WALBytes > full.TotalBytes*3/2 {
		t.Errorf("the file grew from %d to %d bytes, and the -wal file to %d", full.TotalBytes, s.TotalBytes, s.WALBytes)
	}
	verify(t, db, func(seq int64) bool { return seq <= n })
}

// TestFailedWorkWaits checks that the writer sleeps until it may try failed work again.
func TestFailedWorkWaits(t *testing.T) {
	clock := clockwork.NewFakeClock()
	db := &DB{opts: Options{Clock: clock}, pageSize: DefaultPageSize, freePages: 1 << 20, deletes: []*deletion{{}}}
	db.opts.setDefaults()
	db.deleteRetry.failed(errors.New("no space"), clock.Now())
	db.vacuumRetry.failed(errors.New("no space"), clock.Now())
	select {
	case <-db.alarm(clock.Now()):
		t.Error("it wakes at once")
	default:
	}
	clock.Advance(retryMin)
	if !db.deleteRetry.due(clock.Now()) {
		t.Error("the work is not tried again")
	}
}

// TestWALStaysBounded checks that the -wal file stays near its bound during many writes.
func TestWALStaysBounded(t *testing.T) {
	o := testOptions(t)
	o.CheckpointBytes = 1 << 20
	db := open(t, o)
	var largest int64
	for seq := int64(1); seq <= 20_000; seq += 100 {
		must(t, db.Write(batchOf(seq, 100)))
		must(t, db.Flush(t.Context()))
		size, err := fileSize(o.Path + "-wal")
		must(t, err)
		largest = max(largest, size)
	}
	if largest > 4*o.CheckpointBytes {
		t.Errorf("the -wal file grew to %d bytes with a bound of %d", largest, o.CheckpointBytes)
	}
	verify(t, db, none)
}

// TestViewStands checks that a view has one state, independent of concurrent writes and deletions.
func TestViewStands(t *testing.T) {
	db := open(t, testOptions(t))
	must(t, db.Write(batchOf(1, 1000)))
	must(t, db.View(t.Context(), func(v *View) error {
		if err := db.Write(batchOf(1001, 1000)); err != nil {
			return err
		}
		if err := db.Delete(context.Background(), []int64{1, 2, 3}); err != nil {
			return err
		}
		n := 0
		err := v.Scan(t.Context(), func(r Row) error {
			n++
			if !sameRow(r, rowAt(int64(n))) {
				return fmt.Errorf("row %d is not as it was", n)
			}
			return nil
		})
		if n != 1000 {
			return fmt.Errorf("%d rows in a view of 1000", n)
		}
		return err
	}))
}
