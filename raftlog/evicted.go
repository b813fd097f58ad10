// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"
)

// A member keeps a tail of applied entries for members that lag (memory.go). Most of the time nobody needs them, and
// the WAL has them, too. So they are evicted from memory, except for the newest entries, and for those that a member
// lacks while this one leads. Pinned entries before the tail (pins.go) are always evicted. load.go reads them again.
//
// On a nearly full disk, or with a small MaxWALs, the WAL may lack evicted entries. These stay in memory.

// residentPart is the part of SnapshotCatchUpBytes that is never evicted, as a divisor. After an election, a follower
// that is slightly behind gets these entries without a wait.
const residentPart = 32

// A piece is full when it has reached one of these bounds.
const (
	pieceBytes   = maxMessageBytes
	pieceEntries = 4096
)

// fingerprint identifies consecutive entries of one term.
type fingerprint struct {
	first, last, term uint64
	bytes             uint64 // payload
	sum               uint32
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// add appends an entry.
func (f *fingerprint) add(e *raftpb.Entry) {
	f.first = cmp.Or(f.first, e.GetIndex())
	f.last, f.term = e.GetIndex(), e.GetTerm()
	f.bytes += uint64(len(e.GetData()))
	f.sum = crc32.Update(f.sum+uint32(e.GetType())+1, castagnoli, e.GetData())
}

// piece stands for evicted entries that are read together. A record for each entry would take too much memory, since
// millions may be pinned.
type piece struct {
	fingerprint
	sealed  bool            // the fingerprint is final, and may be read without a lock
	entries []*raftpb.Entry // nil while only the WAL has them
}

// takes says whether the next entry may be added.
func (p *piece) takes(e *raftpb.Entry) bool {
	return !p.sealed && p.term == e.GetTerm() && p.bytes < pieceBytes && e.GetIndex()-p.first < pieceEntries
}

// wholeLog is the log as raft sees it: the evicted entries, and then those in memory. Guarded by Log.mu.
type wholeLog struct {
	*memoryLog
	// evicted has the entries after the index start, whose term is startTerm. The first piece may begin earlier.
	evicted          []*piece
	start, startTerm uint64
	beforeTail       uint64 // only a pin keeps the entries up to this one
	firstInWAL       uint64 // earlier entries are purged, or about to be

	wanted  []*piece // those that members get next
	missed  bool     // raft has asked for entries that only the WAL has
	loading bool
}

// piecesFrom returns the piece that has an entry, and the later ones. It returns none if the entry is not evicted.
func (w *wholeLog) piecesFrom(index uint64) []*piece {
	if index <= w.start {
		return nil
	}
	i, _ := slices.BinarySearchFunc(w.evicted, index, func(p *piece, index uint64) int { return cmp.Compare(p.last, index) })
	return w.evicted[i:]
}

// piecesBefore returns the pieces that begin before an entry.
func (w *wholeLog) piecesBefore(index uint64) []*piece {
	n, _ := slices.BinarySearchFunc(w.evicted, index, func(p *piece, index uint64) int { return cmp.Compare(p.first, index) })
	return w.evicted[:n]
}

// FirstIndex implements raft.Storage.
func (w *wholeLog) FirstIndex() (uint64, error) {
	if len(w.evicted) > 0 {
		return w.start + 1, nil
	}
	return w.memoryLog.FirstIndex()
}

// Term implements raft.Storage.
func (w *wholeLog) Term(index uint64) (uint64, error) {
	switch pieces := w.piecesFrom(index); {
	case len(pieces) > 0:
		return pieces[0].term, nil
	case len(w.evicted) > 0 && index == w.start:
		return w.startTerm, nil
	}
	return w.memoryLog.Term(index)
}

// Entries implements raft.Storage. It returns no entries while only the WAL has them. raft then sends an empty MsgApp,
// whose answer shows whether earlier ones were lost.
func (w *wholeLog) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	pieces := w.piecesFrom(lo)
	if len(pieces) == 0 {
		return w.memoryLog.Entries(lo, hi, maxBytes)
	}
	p := pieces[0]
	if p.entries == nil {
		w.missed = true
		return nil, nil
	}
	return limited(p.entries[lo-p.first:min(hi, p.last+1)-p.first], maxBytes), nil
}

// limited returns the first entries up to a size, and at least one.
func limited(entries []*raftpb.Entry, maxBytes uint64) []*raftpb.Entry {
	n, bytes := 0, uint64(0)
	for ; n < len(entries); n++ {
		bytes += uint64(proto.Size(entries[n]))
		if n > 0 && bytes > maxBytes {
			break
		}
	}
	return entries[:n:n]
}

// forget removes the evicted entries up to an index from the log. A member that lacks one of them needs a snapshot.
func (w *wholeLog) forget(index uint64) {
	for len(w.evicted) > 0 && w.start < index {
		p := w.evicted[0]
		p.sealed = true // or the WAL would have to keep its forgotten entries for longer
		w.start, w.startTerm = min(index, p.last), p.term
		if w.start == p.last {
			w.evicted[0] = nil
			w.evicted = w.evicted[1:]
		}
	}
}

// evict frees the payload of the entries up to last, except for the newest ones of less than so many bytes.
func (w *wholeLog) evict(last, keep uint64) error {
	first, err := w.memoryLog.FirstIndex()
	if err != nil || last < first {
		return err
	}
	entries, err := w.memoryLog.Entries(first, last+1, math.MaxUint64)
	if err != nil {
		return err
	}
	for kept := uint64(0); len(entries) > 0; entries = entries[:len(entries)-1] {
		if kept += uint64(len(entries[len(entries)-1].GetData())); kept >= keep {
			break
		}
	}
	if len(entries) == 0 {
		return nil
	}
	if len(w.evicted) == 0 {
		w.start = first - 1
		if w.startTerm, err = w.memoryLog.Term(w.start); err != nil {
			return err
		}
	}
	for _, e := range entries {
		if n := len(w.evicted); n == 0 || !w.evicted[n-1].takes(e) {
			w.evicted = append(w.evicted, new(piece))
		}
		p := w.evicted[len(w.evicted)-1]
		p.add(e)
		if p.first < w.firstInWAL {
			p.entries = append(p.entries, e)
			p.sealed = p.last+1 >= w.firstInWAL
		}
	}
	return w.Compact(entries[len(entries)-1].GetIndex())
}

// evictLocked evicts the entries that no member is known to need.
func (l *Log) evictLocked() error {
	if l.dead {
		return nil
	}
	// raft reads the entries after its own applied index, which lags behind the state machine's.
	last := l.rn.BasicStatus().Applied
	if l.leads.Load() {
		l.rn.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) { last = min(last, pr.Match) })
	}
	if err := l.whole.evict(last, l.opts.SnapshotCatchUpBytes/residentPart); err != nil {
		return fmt.Errorf("raftlog: evict entries up to %d from memory: %w", last, err)
	}
	return nil
}
