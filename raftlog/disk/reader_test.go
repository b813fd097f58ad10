// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"sync"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func mustOpenReader(t *testing.T, dir string) *Reader {
	t.Helper()
	r, err := OpenReader(dir)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// readSpan returns the span that has an entry. Its entries must follow each other.
func readSpan(t *testing.T, r *Reader, from uint64) (span *Span, entries []*raftpb.Entry) {
	t.Helper()
	span, err := r.Scan(t.Context(), from, math.MaxUint64)
	if err != nil {
		t.Fatal(err)
	}
	err = span.Entries(func(e *raftpb.Entry) bool {
		if want := span.First + uint64(len(entries)); e.GetIndex() != want {
			t.Fatalf("got entry %d, want %d", e.GetIndex(), want)
		}
		e.Data = bytes.Clone(e.Data)
		entries = append(entries, e)
		return true
	})
	span.Damage = errors.Join(span.Damage, err)
	return span, entries
}

// TestReaderHasTheLastLog reads random logs with replaced entries and received snapshots.
func TestReaderHasTheLastLog(t *testing.T) {
	smallSegments(t, 8<<10)
	for seed := range uint64(6) {
		w := newWAL(t.TempDir())
		w.opts.MaxWALs = 0
		mustOpenWAL(t, w, 0)
		e := &electing{rng: rand.New(rand.NewPCG(seed, 2)), w: w, entries: make([]*raftpb.Entry, 1), term: 1}
		for range 60 {
			e.step(t)
			from := e.rng.Uint64N(e.commit + 1)
			r := mustOpenReader(t, w.opts.WALDir)
			span, got := readSpan(t, r, from)
			_ = r.Close()
			beginsRight := e.base < span.First && span.First <= max(from, e.base)+1
			if span.Damage != nil || !beginsRight || span.Commit > e.commit || !sameEntries(got, e.entries[span.First:]) {
				t.Fatalf("seed %d: from %d, after the snapshot %d, of %d entries: %+v", seed, from, e.base, len(e.entries)-1, span)
			}
		}
		mustClose(t, w)
	}
}

// TestReaderAfterForcedCluster has entries that were replaced within their term.
func TestReaderAfterForcedCluster(t *testing.T) {
	smallSegments(t, 8<<10)
	w, _ := mustOpen(t, t.TempDir(), 0)
	want := []*raftpb.Entry{entry(1, []byte("kept")), entry(2, []byte("forced"))}
	saves(stateAt(1, 1), []*raftpb.Entry{want[0], entry(2, []byte("dropped")), entry(3, []byte("dropped"))})(t, w)
	saves(stateAt(1, 2), want[1:])(t, w)
	mustClose(t, w)
	r := mustOpenReader(t, w.opts.WALDir)
	defer func() { _ = r.Close() }()
	if _, got := readSpan(t, r, 0); !sameEntries(got, want) {
		t.Errorf("a Reader gets %v", got)
	}
	if got, err := w.ReadCommitted(1, 2, 1, nil); err != nil || !sameEntries(got, want) {
		t.Errorf("a Cursor gets %v, %v", got, err)
	}
}

func TestReaderKeepsDeletedSegments(t *testing.T) {
	smallSegments(t, 8<<10)
	w, _ := mustOpen(t, t.TempDir(), 0)
	want := fill(t, w, rand.New(rand.NewPCG(1, 1)), 1, 30)
	mustClose(t, w)
	r := mustOpenReader(t, w.opts.WALDir)
	defer func() { _ = r.Close() }()
	if err := os.RemoveAll(w.opts.WALDir); err != nil {
		t.Fatal(err)
	}
	if _, got := readSpan(t, r, 0); len(r.Files()) < 2 || !sameEntries(got, want) {
		t.Errorf("%d segments have %d of %d entries", len(r.Files()), len(got), len(want))
	}
}

// TestReaderBesideTheWriter reads and copies a WAL whose writer overtakes the reads.
func TestReaderBesideTheWriter(t *testing.T) {
	smallSegments(t, 1<<20)
	w := newWAL(t.TempDir())
	w.opts.UnsafeNoFsync = true
	mustOpenWAL(t, w, 0)
	defer mustClose(t, w)
	data := bytes.Repeat([]byte("x"), 3000)
	for round := range uint64(10) {
		var writer sync.WaitGroup
		writer.Go(func() {
			for i := round*200 + 1; i <= round*200+200; i++ {
				saves(stateAt(1, i), []*raftpb.Entry{entry(i, data)})(t, w)
			}
		})
		dir := t.TempDir()
		r := mustOpenReader(t, w.opts.WALDir)
		live, _ := readSpan(t, r, round*200)
		err := r.CopyTo(t.Context(), dir)
		_ = r.Close()
		writer.Wait()
		r = mustOpenReader(t, dir)
		copied, _ := readSpan(t, r, 0)
		_ = r.Close()
		if err != nil || live.Damage != nil || copied.Damage != nil || live.Last < round*200 || copied.Last < live.Last {
			t.Fatalf("round %d: %v, read up to %d (%v), copied up to %d (%v)", round, err, live.Last, live.Damage, copied.Last, copied.Damage)
		}
	}
}
