// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// A member keeps a tail of applied entries for members that lag (memory.go). Most of the time nobody needs them, and
// the WAL has them, too. So their payload is evicted from memory, except for the newest entries, and for those that a
// member lacks while this one leads. Only a new leader can therefore be asked for an evicted entry. It reads the WAL in
// the background, and raft asks again.
//
// On a nearly full disk, or with a small MaxWALs, the WAL is shorter than the tail. The evicted entries then return to
// memory before the purge, and nothing is evicted until the WAL has the whole tail again.

// residentPart is the part of SnapshotCatchUpBytes that is never evicted, as a divisor. After an election, a follower
// that is slightly behind gets these entries without a wait.
const residentPart = 32

// committedReader is a Storage that can read its entries while it is written, as disk.WAL does. With another Storage,
// nothing is evicted.
type committedReader interface {
	ReadCommitted(first, last, term uint64, closing func(path string)) ([]*raftpb.Entry, error)
	BeforePurge(fn func(first uint64))
}

// fingerprint is what stays in memory of an evicted entry.
type fingerprint struct {
	term uint64
	size int
	sum  uint32
	kind raftpb.EntryType
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func fingerprintOf(e *raftpb.Entry) fingerprint {
	return fingerprint{e.GetTerm(), len(e.GetData()), crc32.Checksum(e.GetData(), castagnoli), e.GetType()}
}

// wholeLog is the log as raft sees it: the evicted entries, and then those in memory. Guarded by Log.mu.
type wholeLog struct {
	*memoryLog
	// evicted are the entries after the index start, whose term is startTerm. Elements are never overwritten.
	evicted          []fingerprint
	start, startTerm uint64
	firstInWAL       uint64 // earlier entries are purged, or about to be

	loaded  []*raftpb.Entry // consecutive evicted entries that were read again
	loading bool
	load    func(first uint64, want []fingerprint) // begins to read the entries from first on
}

// isEvicted says whether an entry of the tail is only in the WAL, or was read from there.
func (w *wholeLog) isEvicted(index uint64) bool {
	return index > w.start && index-w.start <= uint64(len(w.evicted))
}

// allLoaded says whether no entry of the tail is only in the WAL.
func (w *wholeLog) allLoaded() bool { return len(w.loaded) == len(w.evicted) }

// outlastsWAL says whether the tail begins before the WAL does.
func (w *wholeLog) outlastsWAL() bool {
	first, err := w.FirstIndex()
	return err != nil || first < w.firstInWAL
}

// setLoaded takes entries that were read from the WAL. The tail may have moved on during the read.
func (w *wholeLog) setLoaded(entries []*raftpb.Entry) {
	w.loaded = entries
	w.unload(w.start)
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
	switch {
	case w.isEvicted(index):
		return w.evicted[index-w.start-1].term, nil
	case len(w.evicted) > 0 && index == w.start:
		return w.startTerm, nil
	}
	return w.memoryLog.Term(index)
}

// Entries implements raft.Storage. It returns raft.ErrCompacted until evicted entries are loaded.
func (w *wholeLog) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	if !w.isEvicted(lo) {
		return w.memoryLog.Entries(lo, hi, maxBytes)
	}
	if entries := entriesAfter(w.loaded, lo-1); len(entries) > 0 && entries[0].GetIndex() == lo {
		return limited(entries[:min(uint64(len(entries)), hi-lo)], maxBytes), nil
	}
	if !w.loading {
		w.loading = true
		w.load(lo, w.evicted[lo-w.start-1:])
	}
	return nil, raft.ErrCompacted
}

// Snapshot implements raft.Storage. raft asks for one after raft.ErrCompacted, also for entries that are being loaded.
func (w *wholeLog) Snapshot() (*raftpb.Snapshot, error) {
	if w.loading {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return w.memoryLog.Snapshot()
}

// entriesAfter returns the rest of consecutive entries that follows an index.
func entriesAfter(entries []*raftpb.Entry, index uint64) []*raftpb.Entry {
	if len(entries) == 0 || index < entries[0].GetIndex() {
		return entries
	}
	return entries[min(index+1-entries[0].GetIndex(), uint64(len(entries))):]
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
	if index <= w.start || len(w.evicted) == 0 {
		return
	}
	n := min(index-w.start, uint64(len(w.evicted)))
	w.start += n
	w.startTerm = w.evicted[n-1].term
	w.evicted = w.evicted[n:]
	w.unload(w.start)
}

// unload frees the loaded entries up to an index. Messages may still refer to the old slice.
func (w *wholeLog) unload(index uint64) {
	if rest := entriesAfter(w.loaded, index); len(rest) < len(w.loaded) {
		w.loaded = append([]*raftpb.Entry(nil), rest...)
	}
}

// evict frees the payload of the entries up to last, except for the newest ones of so many bytes.
func (w *wholeLog) evict(last, keep uint64) error {
	w.unload(last)
	first, err := w.memoryLog.FirstIndex()
	if err != nil || last < first {
		return err
	}
	entries, err := w.memoryLog.Entries(first, last+1, math.MaxUint64)
	if err != nil {
		return err
	}
	for kept := uint64(0); len(entries) > 0; entries = entries[:len(entries)-1] {
		if kept += uint64(len(entries[len(entries)-1].GetData())); kept > keep {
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
		w.evicted = append(w.evicted, fingerprintOf(e))
	}
	return w.Compact(w.start + uint64(len(w.evicted)))
}

// evictLocked evicts the entries that no member is known to need.
func (l *Log) evictLocked() error {
	_, readable := l.storage.(committedReader)
	if !readable || l.dead || l.whole.outlastsWAL() {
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

// loadLocked reads evicted entries in the background, and then has raft send them.
func (l *Log) loadLocked(first uint64, want []fingerprint) {
	l.background(func() {
		entries, err := l.readEvicted(first, want)
		l.mu.Lock()
		if l.dead {
			l.mu.Unlock()
			return
		}
		l.whole.loading = false
		switch {
		case l.whole.allLoaded(): // by beforePurge, in the meantime
		case err == nil:
			l.whole.setLoaded(entries)
		default:
			l.opts.Logger.Warn("cannot read entries from the WAL for a member that lags; it gets a snapshot instead",
				zap.Uint64("first-index", first), zap.Error(err))
			l.whole.forget(first)
		}
		// raft asks again when the member answers a heartbeat. The cluster may need that member for its quorum.
		l.stepLocalLocked(&raftpb.Message{Type: raftpb.MsgBeat.Enum(), From: new(raft.LocalAppendThread)})
		l.advanceLocked()
		l.unlockAndWake()
	})
}

// beforePurge reads the evicted entries if the WAL is about to lose one. A member that lags would otherwise need a
// snapshot, and if this disk is nearly full, that member's may have no room for it.
func (l *Log) beforePurge(firstInWAL uint64) {
	l.mu.Lock()
	l.whole.firstInWAL = max(l.whole.firstInWAL, firstInWAL)
	needed := l.whole.outlastsWAL() && !l.whole.allLoaded()
	first, want := l.whole.start+1, l.whole.evicted
	l.mu.Unlock()
	if !needed {
		return
	}
	entries, err := l.readEvicted(first, want)
	if err != nil {
		l.opts.Logger.Warn("cannot read entries from the WAL before their purge; a member that lacks them gets a snapshot",
			zap.Uint64("first-index", first), zap.Error(err))
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.whole.setLoaded(entries)
}

// readEvicted reads the entries from first on, and checks that they are those which were applied. Index and term don't
// tell that: etcd's --force-new-cluster replaces entries within their term.
func (l *Log) readEvicted(first uint64, want []fingerprint) ([]*raftpb.Entry, error) {
	last := first + uint64(len(want)) - 1
	wal := l.storage.(committedReader)
	entries, err := wal.ReadCommitted(first, last, want[len(want)-1].term, l.opts.Events.ClosingSegment)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(entries, want, func(e *raftpb.Entry, f fingerprint) bool { return fingerprintOf(e) == f }) {
		return nil, fmt.Errorf("the WAL's entries %d to %d differ from those that were applied", first, last)
	}
	return entries, nil
}
