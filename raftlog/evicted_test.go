// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/disk"
)

// ReadCommitted implements Storage.
func (s *testStorage) ReadCommitted(first, last, term uint64, closing func(string)) ([]*raftpb.Entry, error) {
	entries, err := s.Storage.ReadCommitted(first, last, term, closing)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reads++
	if s.readFault != nil {
		return s.readFault(entries)
	}
	return entries, err
}

// Pin implements Storage.
func (s *testStorage) Pin(from, reserve uint64) error {
	s.writing.RLock()
	defer s.writing.RUnlock()
	return s.Storage.Pin(from, reserve)
}

// behind is a cluster in which one member lacks entries. The others would keep 1 kB of them in memory.
type behind struct {
	*hand
	first, second, lagging uint64 // the leader, and its followers
}

func newBehind(t *testing.T) behind {
	t.Helper()
	h := newHand(t, 1)
	t.Cleanup(h.end)
	h.tune = func(o *Options) {
		o.SnapshotCatchUpEntries, o.SnapshotCatchUpBytes = 5000, residentPart<<10
	}
	for _, id := range members {
		h.crash(id)
	}
	first := h.settledLeader()
	b := behind{hand: h, first: first, second: first%3 + 1, lagging: (first+1)%3 + 1}
	h.cut = b.lagging
	for range 500 {
		h.write(first)
	}
	h.settle()
	return b
}

// elect makes the second member the leader.
func (b behind) elect() {
	b.t.Helper()
	if err := b.members[b.first].Transfer(b.second); err != nil {
		b.t.Fatal(err)
	}
	b.settle()
	if b.leader() != b.second {
		b.t.Fatalf("member %d leads, not %d", b.leader(), b.second)
	}
}

// catchUp connects the member that lags. It must get all values. catchUp returns how often the WAL was read for that.
func (b behind) catchUp() (reads int) {
	b.t.Helper()
	b.cut = 0
	b.until("the member has all values", func() bool { return b.machines[b.lagging].value(b.written) != "" })
	for id := uint64(1); id <= b.written; id++ {
		if got := b.machines[b.lagging].value(id); got != "value" {
			b.t.Fatalf("value %d is %q", id, got)
		}
	}
	for _, id := range members {
		reads += b.storage(id).reads
	}
	return reads
}

func (b behind) storage(id uint64) *testStorage {
	s, _ := b.members[id].l.storage.(*testStorage)
	return s
}

func (b behind) evicted(id uint64) (entries int) {
	for _, p := range b.members[id].l.whole.evicted {
		entries += int(p.last - p.first + 1)
	}
	return entries
}

// loaded returns the number of evicted entries that are in memory.
func (h *hand) loaded(id uint64) (entries int) {
	for _, p := range h.members[id].l.whole.evicted {
		entries += len(p.entries)
	}
	return entries
}

func TestLeaderKeepsWhatAMemberLacks(t *testing.T) {
	b := newBehind(t)
	if leader, follower := b.evicted(b.first), b.evicted(b.second); leader > 0 || follower < 300 {
		t.Errorf("of 500 entries, the leader has evicted %d and its follower %d", leader, follower)
	}
	if reads, restores := b.catchUp(), b.machines[b.lagging].restoreCount(); reads > 0 || restores > 0 {
		t.Errorf("%d reads of the WAL, and %d snapshots", reads, restores)
	}
	for range compactEvery {
		b.write(b.first)
	}
	if n := b.evicted(b.first); n < 300 {
		t.Errorf("the leader has evicted only %d entries that all members have", n)
	}
}

func TestNewLeaderReadsEvictedEntries(t *testing.T) {
	b := newBehind(t)
	b.elect()
	// The cluster may need the member for its quorum, so nothing but the first heartbeat may wait for a tick.
	b.cut = 0
	b.members[b.second].Tick()
	b.settle()
	if b.machines[b.lagging].value(b.written) == "" {
		t.Error("the member has not caught up without a second tick")
	}
	if reads, restores := b.catchUp(), b.machines[b.lagging].restoreCount(); reads != 1 || restores > 0 {
		t.Errorf("%d reads of the WAL, and %d snapshots", reads, restores)
	}
	for range compactEvery {
		b.write(b.second)
	}
	if n := b.loaded(b.second); n > 0 {
		t.Errorf("%d entries of the WAL stay in memory", n)
	}
}

// Whatever is wrong with the WAL, the member gets the right values.
func TestUnreadableEntriesTakeASnapshot(t *testing.T) {
	for name, fault := range map[string]func([]*raftpb.Entry) ([]*raftpb.Entry, error){
		"removed": func([]*raftpb.Entry) ([]*raftpb.Entry, error) { return nil, disk.ErrGone },
		"a part":  func(all []*raftpb.Entry) ([]*raftpb.Entry, error) { return all[:3], &disk.CorruptError{} },
		"too few": func(all []*raftpb.Entry) ([]*raftpb.Entry, error) { return all[:3], nil },
		"replaced within its term": func(all []*raftpb.Entry) ([]*raftpb.Entry, error) {
			data := all[len(all)/2].GetData()
			data[len(data)-1]++
			return all, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBehind(t)
			b.elect()
			b.storage(b.second).readFault = fault
			if reads, restores := b.catchUp(), b.machines[b.lagging].restoreCount(); reads != 1 || restores != 1 {
				t.Errorf("%d reads of the WAL, and %d snapshots", reads, restores)
			}
		})
	}
}

func TestFlippedBitInWALTakesASnapshot(t *testing.T) {
	smallSegments(t, 1<<20)
	b := newBehind(t)
	b.elect()
	path := filepath.Join(b.dirs[b.second], "member", "wal", disk.FirstSegment)
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	data[bytes.Index(data, []byte("value"))] ^= 1
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if reads, restores := b.catchUp(), b.machines[b.lagging].restoreCount(); reads != 1 || restores != 1 {
		t.Errorf("%d reads of the WAL, and %d snapshots", reads, restores)
	}
}

// newPurged is newBehind with a WAL that has lost the first of the evicted entries.
func newPurged(t *testing.T) behind {
	t.Helper()
	smallSegments(t, 4<<10)
	b := newBehind(t)
	if w := &b.members[b.second].l.whole; len(w.evicted) == 0 || w.firstInWAL < 100 {
		t.Fatalf("%d entries are evicted, and the WAL begins at %d", len(w.evicted), w.firstInWAL)
	}
	return b
}

func TestPurgedEntriesStayInMemory(t *testing.T) {
	b := newPurged(t)
	b.elect()
	pieces := len(b.members[b.second].l.whole.evicted)
	if reads, restores := b.catchUp(), b.machines[b.lagging].restoreCount(); reads > pieces || restores > 0 {
		t.Errorf("%d reads of the WAL, and %d snapshots", reads, restores)
	}
}

// A leader evicts nothing that a member lacks. As a follower, it must not evict what was purged in that time.
func TestFormerLeaderKeepsPurgedEntries(t *testing.T) {
	b := newPurged(t)
	b.elect()
	for range compactEvery {
		b.write(b.second)
	}
	b.first, b.second = b.second, b.first
	b.elect()
	b.catchUp()
	if restores := b.machines[b.lagging].restoreCount(); restores > 0 {
		t.Errorf("%d snapshots", restores)
	}
}

// A read for a member may fail because a purge has overtaken it.
func TestPurgeDuringARead(t *testing.T) {
	b := newPurged(t)
	l := b.members[b.second].l
	before := b.loaded(b.second)
	l.load(slices.Clone(l.whole.piecesBefore(l.whole.firstInWAL)))
	if left := b.loaded(b.second); left == 0 || left != before {
		t.Errorf("%d of %d entries are left", left, before)
	}
}

func TestEvictionResumesAfterAPurge(t *testing.T) {
	b := newPurged(t)
	smallSegments(t, 1<<20)
	for range 5000 {
		b.write(b.first)
	}
	if evicted, loaded := b.evicted(b.second), b.loaded(b.second); loaded > 0 || evicted < 1000 {
		t.Errorf("%d entries are evicted, and %d of them in memory", evicted, loaded)
	}
}

// TestWholeLogIsTheLog compares the log with a list of all entries, after random steps.
func TestWholeLogIsTheLog(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		all := []*raftpb.Entry{{}} // by their index
		start := uint64(0)
		w := &wholeLog{memoryLog: &memoryLog{MemoryStorage: raft.NewMemoryStorage()}}
		for range 500 {
			last := uint64(len(all) - 1)
			index := start + rng.Uint64N(last-start+1)
			var err error
			switch rng.IntN(20) {
			case 0:
				start = index
				w.forget(index)
				err = w.Compact(index)
			case 1, 2, 3:
				err = w.evict(index, rng.Uint64N(200))
			default:
				term := max(all[last].GetTerm(), 1) + rng.Uint64N(5)/4
				all = append(all, &raftpb.Entry{Index: new(last + 1), Term: &term, Data: make([]byte, rng.IntN(100))})
				err = w.Append(all[last+1:])
			}
			if err == nil || errors.Is(err, raft.ErrCompacted) {
				err = compareLog(w, all, start, rng)
			}
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
	}
}

// compareLog checks that w has the term of the entry start, and all later entries.
func compareLog(w *wholeLog, all []*raftpb.Entry, start uint64, rng *rand.Rand) error {
	want := all[start:]
	if first, err := w.FirstIndex(); err != nil || first != start+1 {
		return fmt.Errorf("the log begins at %d, not %d: %w", first, start+1, err)
	}
	if start > 0 {
		if _, err := w.Term(start - 1); !errors.Is(err, raft.ErrCompacted) {
			return fmt.Errorf("the term before the log: %w", err)
		}
	}
	for _, e := range want {
		if term, err := w.Term(e.GetIndex()); err != nil || term != e.GetTerm() {
			return fmt.Errorf("entry %d has term %d, not %d: %w", e.GetIndex(), term, e.GetTerm(), err)
		}
	}
	for rest := want[1+rng.IntN(len(want)):]; len(rest) > 0; {
		lo, most := rest[0].GetIndex(), 1+rng.IntN(len(rest))
		got, err := w.Entries(lo, lo+uint64(most), 300)
		if err == nil && len(got) == 0 {
			p := sealUnread(w.piecesFrom(lo)[:1])[0]
			p.entries = all[p.first : p.last+1]
			got, err = w.Entries(lo, lo+uint64(most), 300)
		}
		if n := len(got); err != nil || n == 0 || n > most || !slices.Equal(got, rest[:n]) {
			return fmt.Errorf("%d entries from %d on are %v: %w", most, lo, got, err)
		}
		rest = rest[len(got):]
	}
	return nil
}
