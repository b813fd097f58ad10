// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// electing is a log in which later terms and forced new clusters replace entries.
type electing struct {
	rng          *rand.Rand
	w            *WAL
	entries      []*raftpb.Entry // by index; nil for those that a received snapshot stands for
	term, commit uint64
	base         uint64 // of the last received snapshot
}

func (e *electing) step(t *testing.T) {
	t.Helper()
	switch e.rng.IntN(20) {
	case 0:
		e.term++
		e.entries = append(e.entries[:e.commit+1], make([]*raftpb.Entry, 1+e.rng.IntN(6))...)
		e.base = uint64(len(e.entries) - 1)
		e.commit = e.base
		receives(e.base, e.term)(t, e.w)
		return
	case 1, 2:
		if e.commit > e.base {
			takes(e.commit, e.entries[e.commit].GetTerm())(t, e.w)
		}
	case 3, 4, 5, 6, 7:
		e.term++
		e.entries = e.entries[:int(e.commit)+1+e.rng.IntN(len(e.entries)-int(e.commit))]
	case 8, 9, 10: // etcd's --force-new-cluster stays in the term
		e.entries = e.entries[:e.commit+1]
	}
	batch := batchOf(e.rng, uint64(len(e.entries)))
	for _, entry := range batch {
		entry.Term = new(e.term)
	}
	e.entries = append(e.entries, batch...)
	if e.rng.IntN(2) == 0 {
		e.commit += uint64(e.rng.IntN(len(e.entries) - int(e.commit)))
	}
	saves(stateAt(e.term, e.commit), batch)(t, e.w)
}

// TestCursorReadsOnlyCommitted follows random logs, and reads them later from random entries on.
func TestCursorReadsOnlyCommitted(t *testing.T) {
	smallSegments(t, 8<<10)
	for seed := range uint64(6) {
		w := newWAL(t.TempDir())
		w.opts.MaxWALs = 0
		mustOpenWAL(t, w, 0)
		e := &electing{rng: rand.New(rand.NewPCG(seed, 1)), w: w, entries: make([]*raftpb.Entry, 1), term: 1}
		follower := NewCursor(w.opts.WALDir, 1)
		for range 60 {
			e.step(t)
			if e.commit == e.base || e.rng.IntN(3) == 0 {
				continue
			}
			if !e.read(t, follower) {
				follower = NewCursor(w.opts.WALDir, e.base+1)
			}
			e.read(t, NewCursor(w.opts.WALDir, 1+e.rng.Uint64N(e.commit)))
		}
		mustClose(t, w)
	}
}

// read reads up to the commit index in several calls. It returns false if entries are gone.
func (e *electing) read(t *testing.T, c *Cursor) bool {
	t.Helper()
	for next := c.next; next <= e.commit; {
		err := c.Read(e.commit, e.entries[e.commit].GetTerm(), func(got Committed) bool {
			want := e.entries[next]
			if want == nil || got.Index != next || got.Term != want.GetTerm() || !bytes.Equal(got.Data, want.GetData()) {
				t.Fatalf("got entry %d of term %d, want %d of term %d", got.Index, got.Term, next, want.GetTerm())
			}
			next++
			return e.rng.IntN(5) > 0
		})
		if errors.Is(err, ErrGone) && next <= e.base {
			return false
		} else if err != nil {
			t.Fatalf("entry %d after the snapshot %d: %v", next, e.base, err)
		}
	}
	return true
}

// garble changes the first entry with a text in the newest segment.
func garble(t *testing.T, dir, text string) {
	t.Helper()
	path := newestSegment(t, dir).path
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	write(t, path, bytes.Replace(content, []byte(text), []byte(strings.ToUpper(text)), 1))
}

// A cursor passes the entries before a flipped bit as far as they are known to be committed, and needs nothing after
// its last entry, where a write may be going on.
func TestCursorBesideDamage(t *testing.T) {
	smallSegments(t, 8<<10)
	for damaged, want := range map[string]struct {
		entries string
		corrupt bool
	}{
		"second":  {"", true},
		"dropped": {"first", true},
		"forced":  {"first", true},
		"later":   {"first forced third", false},
	} {
		dir := t.TempDir()
		w, _ := mustOpen(t, dir, 0)
		saves(stateAt(1, 1), []*raftpb.Entry{entry(1, []byte("first")), entry(2, []byte("second"))})(t, w)
		saves(nil, []*raftpb.Entry{entry(2, []byte("dropped"))})(t, w)
		saves(nil, []*raftpb.Entry{entry(2, []byte("forced")), entry(3, []byte("third")), entry(4, []byte("later"))})(t, w)
		mustClose(t, w)
		garble(t, dir, damaged)
		var got []string
		err := NewCursor(w.opts.WALDir, 1).Read(3, 1, func(e Committed) bool {
			got = append(got, string(e.Data))
			return true
		})
		if strings.Join(got, " ") != want.entries || errors.As(err, new(*CorruptError)) != want.corrupt {
			t.Errorf("damage in %q: got %q, %v", damaged, got, err)
		}
	}
}

// TestCursorBesideTheWriter follows entries whose commit index is never saved, so each look ahead meets the writer.
func TestCursorBesideTheWriter(t *testing.T) {
	const entries = 1000
	smallSegments(t, 256<<10)
	w := newWAL(t.TempDir())
	w.opts.UnsafeNoFsync = true
	mustOpenWAL(t, w, 0)
	defer mustClose(t, w)
	saved := make(chan uint64, 1)
	go func() {
		defer close(saved)
		for i := uint64(1); i <= entries; i++ {
			if err := w.Save(stateAt(1, 0), []*raftpb.Entry{entry(i, bytes.Repeat([]byte{byte(i)}, 5000))}); err != nil {
				t.Error(err)
			}
			saved <- i
		}
	}()
	c := NewCursor(w.opts.WALDir, 1)
	for last := range saved {
		var got Committed
		err := c.Read(last, 1, func(e Committed) bool {
			got = e
			return true
		})
		if err != nil || got.Index != last {
			t.Errorf("entry %d: got %d, %v", last, got.Index, err)
		}
	}
}

// TestHold checks that a hold keeps segments, but not beyond its bound or on a disk without room.
func TestHold(t *testing.T) {
	smallSegments(t, 4<<10)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	last := uint64(0)
	grow := func(segments uint64) {
		for end := newestSegment(t, dir).seq + segments; newestSegment(t, dir).seq < end; {
			last++
			saves(stateAt(1, last), []*raftpb.Entry{entry(last, make([]byte, 5<<10))})(t, w)
			takes(last, 1)(t, w)
		}
	}
	hold := func(from, reserve uint64) {
		if err := w.Hold(from, reserve); err != nil {
			t.Fatal(err)
		}
	}
	want := func(when string, from uint64, want error) {
		t.Helper()
		if err := NewCursor(w.opts.WALDir, from).Read(last, 1, func(Committed) bool { return true }); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", when, err, want)
		}
	}
	hold(5, 0)
	grow(maxHeldSegments)
	want("within the bound", 5, nil)
	want("before the hold", 1, ErrGone)
	grow(8)
	want("past the bound", 5, ErrGone)

	from := last
	hold(from, 0)
	grow(8)
	want("with room", from, nil)
	hold(from, math.MaxInt64)
	want("without room", from, ErrGone)
	want("what the log needs", last, nil)
	mustClose(t, w)
}

// Two readers continue where they were. A search would meet the damage at the beginning of the segment.
func TestReadCommittedContinues(t *testing.T) {
	smallSegments(t, 64<<10)
	dir := t.TempDir()
	w, _ := mustOpen(t, dir, 0)
	for i := uint64(1); i <= 20; i++ {
		saves(stateAt(1, i), []*raftpb.Entry{entry(i, []byte("value"))})(t, w)
	}
	for i := range uint64(20) {
		index := 1 + i/2 + i%2*10
		if i == 2 {
			garble(t, dir, "value")
		}
		got, err := w.ReadCommitted(index, index, 1, nil)
		if err != nil || len(got) != 1 || got[0].GetIndex() != index {
			t.Fatalf("entry %d: %v, %v", index, got, err)
		}
	}
	mustClose(t, w)
}
