// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/test/testcases"
)

// histories is the number of random histories that are tested.
var histories = flag.Uint64("histories", 20, "random histories of a log to try")

// expected is the expected content of a log.
type expected struct {
	rng          *rand.Rand
	base         uint64          // index of the last snapshot that was received; the log begins after it
	entries      []*raftpb.Entry // after base
	term, commit uint64
	start        uint64 // index of the newest snapshot
}

func (e *expected) last() uint64 { return e.base + uint64(len(e.entries)) }

// save appends entries. They may replace uncommitted ones, commit earlier ones and begin a term. A slow follower saves
// entries together with a state that commits them.
func (e *expected) save(t *testing.T, w *WAL) {
	if e.rng.IntN(4) == 0 {
		e.term++
	}
	from := e.commit + uint64(e.rng.IntN(int(e.last()-e.commit)+1))
	batch := entriesOf(e.term, from+1, from+1+uint64(e.rng.IntN(4)))
	for _, entry := range batch {
		entry.Data = bytes.Repeat([]byte("data"), 1+e.rng.IntN(2)*e.rng.IntN(200))
	}
	e.entries = append(e.entries[:from-e.base:from-e.base], batch...)
	if e.commit < from {
		e.commit += uint64(e.rng.IntN(2))
	}
	if e.rng.IntN(3) == 0 {
		e.commit = e.last()
	}
	saves(stateAt(e.term, e.commit), batch)(t, w)
}

// commitMore saves only a commit index, which is not synced at once.
func (e *expected) commitMore(t *testing.T, w *WAL) {
	e.commit += uint64(e.rng.IntN(int(e.last()-e.commit) + 1))
	saves(stateAt(e.term, e.commit), nil)(t, w)
}

// take records a snapshot of committed entries.
func (e *expected) take(t *testing.T, w *WAL) {
	if e.commit == e.start {
		return
	}
	e.start = e.commit
	takes(e.start, e.entries[e.start-e.base-1].GetTerm())(t, w)
}

// receive saves a snapshot from a later leader, whose index is above the commit index.
func (e *expected) receive(t *testing.T, w *WAL) {
	e.term++
	e.base = e.commit + 1 + uint64(e.rng.IntN(6))
	e.entries, e.commit, e.start = nil, e.base, e.base
	receives(e.base, e.term)(t, w)
}

// fail makes an operation fail. Nothing of it remains in the log.
func (e *expected) fail(t *testing.T, w *WAL) {
	kept := *e
	kept.entries = slices.Clone(e.entries)
	unsaved(func(t *testing.T, w *WAL) {
		for range e.rng.IntN(4) {
			e.save(t, w)
		}
		switch e.rng.IntN(4) {
		case 0:
			e.take(t, w)
		case 1:
			e.receive(t, w)
		}
	})(t, w)
	*e = kept
}

// loses simulates a loss of power during a write. Afterwards the log has all earlier saves and possibly the beginning
// of that write.
func (e *expected) loses(t *testing.T, w *WAL, dir string) *WAL {
	if err := w.wal.Sync(); err != nil {
		t.Fatal(err)
	}
	before, content, _ := lastSegment(t, dir)
	w.opts.MaxWALs = 0 // no segment is released beside the operations
	for range e.rng.IntN(3) {
		e.commitMore(t, w)
	}
	old := *e
	old.entries = slices.Clone(e.entries)
	switch e.rng.IntN(6) {
	case 0:
		e.take(t, w)
	case 1: // a snapshot of a later leader, of which only the record is written
		receivesHalf(e.last()+1000, e.term+1)(t, w)
	default:
		e.save(t, w)
	}
	mustClose(t, w)
	path, written, used := lastSegment(t, dir)
	if path != before {
		content = make([]byte, len(written))
		copy(content, written[:headEnd(written)])
	}
	for at := int64(0); at < used; at += sectorBytes {
		if end := min(at+sectorBytes, used); e.rng.IntN(2) == 0 && end <= int64(len(content)) {
			copy(written[at:end], content[at:])
		}
	}
	write(t, path, written)
	return e.survives(t, dir, &old)
}

// headEnd returns the end of a segment's first records, which are synced before the segment gets its name.
func headEnd(b []byte) (off int64) {
	for _, kind := range []uint64{recordCRC, recordMetadata, recordState} {
		r, next, err := frameAt(b, off)
		if err != nil || next == 0 || r.kind != kind {
			break
		}
		off = next
	}
	return off
}

// survives opens a log after a loss of power. It must have the content of old, and may have the first of the additional
// entries of e.
func (e *expected) survives(t *testing.T, dir string, old *expected) *WAL {
	t.Helper()
	w, rec := mustOpen(t, dir, old.commit)
	if at := rec.Snapshot.GetIndex(); at != old.start && at != e.start {
		t.Fatalf("opened at %d, want %d or %d", at, old.start, e.start)
	}
	from := 0
	for from < min(len(old.entries), len(e.entries)) && old.entries[from] == e.entries[from] {
		from++
	}
	e.start = rec.Snapshot.GetIndex()
	kept := e.start - e.base
	if got := entriesIn(t, rec); !sameEntries(got, old.entries[kept:]) {
		n := int(kept) + len(got)
		if n <= from || n > len(e.entries) || !sameEntries(got, e.entries[kept:n]) {
			t.Fatalf("after %d: %s, want %s and some of %s", e.start, outline(got), outline(old.entries[kept:]), outline(e.entries[kept:]))
		}
		e.entries = e.entries[:n]
	} else {
		e.entries = old.entries
	}
	if term := rec.HardState.GetTerm(); term < old.term || term > e.term {
		t.Fatalf("term %d, want %d to %d", term, old.term, e.term)
	}
	e.term, e.commit = rec.HardState.GetTerm(), max(old.commit, rec.HardState.GetCommit())
	return w
}

// check opens a log as a member that has applied some of the committed entries.
func (e *expected) check(t *testing.T, dir string) *WAL {
	t.Helper()
	w, rec := mustOpen(t, dir, e.start+uint64(e.rng.IntN(int(e.commit-e.start)+1)))
	if at := rec.Snapshot.GetIndex(); at != e.start {
		t.Fatalf("opened at %d, want %d", at, e.start)
	}
	want := e.entries[e.start-e.base:]
	if !sameEntries(entriesIn(t, rec), want) {
		t.Fatalf("after %d: %s, want %s", e.start, outline(entriesIn(t, rec)), outline(want))
	}
	if rec.HardState.GetTerm() != e.term {
		t.Fatalf("term %d, want %d", rec.HardState.GetTerm(), e.term)
	}
	return w
}

func sameEntries(a, b []*raftpb.Entry) bool {
	return slices.EqualFunc(a, b, func(a, b *raftpb.Entry) bool {
		return a.GetIndex() == b.GetIndex() && a.GetTerm() == b.GetTerm() && bytes.Equal(a.GetData(), b.GetData())
	})
}

// outline returns the indexes and terms of entries.
func outline(entries []*raftpb.Entry) (text string) {
	for _, e := range entries {
		text += fmt.Sprintf(" %d/%d", e.GetIndex(), e.GetTerm())
	}
	return "[" + text + " ]"
}

// Random sequences of saves, failures, own and received snapshots, restarts and losses of power, over several segments.
// The log always has exactly the successful saves. -histories sets the number of sequences.
func TestRandomHistories(t *testing.T) {
	for seed := range testcases.Count(*histories) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			e := &expected{rng: rand.New(rand.NewPCG(11, seed)), term: 1}
			// Segments end after complete records, and the rest is too small for the first records of the next segment.
			smallSegments(t, 8*int64(40+e.rng.IntN(250)))
			dir := t.TempDir()
			w, _ := mustOpen(t, dir, 0)
			e.save(t, w)
			for range 150 {
				switch e.rng.IntN(18) {
				case 0, 1:
					e.fail(t, w)
				case 2, 3:
					e.take(t, w)
				case 4:
					e.receive(t, w)
				case 5, 6:
					e.commitMore(t, w)
				case 7:
					mustClose(t, w)
					w = e.check(t, dir)
				case 8, 9:
					w = e.loses(t, w, dir)
				default:
					e.save(t, w)
				}
			}
			mustClose(t, w)
			mustClose(t, e.check(t, dir))
		})
	}
}
