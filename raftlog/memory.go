// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// memoryLog is the part of the log that is in memory: the entries that are not applied and, if there are other members,
// those of a bounded tail of applied entries that are not evicted.
type memoryLog struct {
	*raft.MemoryStorage
	tail    tail
	conf    *raftpb.ConfState // in force at the state machine's applied index when the log was opened
	applied func() *raftpb.SnapshotMetadata
}

// InitialState returns the configuration at the state machine's applied index, where raft starts. MemoryStorage's own
// method would return the snapshot's configuration, which is older.
func (m *memoryLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	state, _, err := m.MemoryStorage.InitialState()
	return state, m.conf, err
}

// Snapshot returns the position from which a follower can continue after receiving the state machine's content.
// queueSnapshotLocked opens the content later and replaces the position by that of the content.
func (m *memoryLog) Snapshot() (*raftpb.Snapshot, error) {
	at := m.applied()
	if at.GetIndex() == 0 {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return &raftpb.Snapshot{Metadata: at}, nil
}

// begin empties the log. The next entry follows the received snapshot.
func (m *memoryLog) begin(s *raftpb.Snapshot) error {
	return m.ApplySnapshot(&raftpb.Snapshot{Metadata: s.GetMetadata()})
}

// tail records the applied entries that are kept for followers that lag. Guarded by the applier's role.
type tail struct {
	batches   []mark // oldest first
	bytes     uint64 // payload of batches
	droppable int    // entries applied since the last attempt to drop some
	added     uint64 // their payload
}

// mark is the end of a batch of applied entries.
type mark struct {
	index uint64
	bytes uint64 // payload of the batch
}

// begin records that entries up to index, all of them applied, are not in memory.
func (t *tail) begin(index uint64) {
	*t = tail{batches: append(t.batches[:0], mark{index: index})}
}

// add records an applied batch whose last entry is index.
func (t *tail) add(index uint64, entries int, bytes uint64) {
	t.batches = append(t.batches, mark{index, bytes})
	t.bytes += bytes
	t.droppable += entries
	t.added += bytes
}

// drop forgets the oldest batches until keeps returns true for the index of a batch. The newest batch always stays. It
// returns the last index that was dropped, 0 if no batch was.
func (t *tail) drop(keeps func(index uint64) bool) uint64 {
	last, n := uint64(0), 0
	for n < len(t.batches)-1 && !keeps(t.batches[n].index) {
		last = t.batches[n].index
		t.bytes -= t.batches[n].bytes
		n++
	}
	t.batches = append(t.batches[:0], t.batches[n:]...)
	t.droppable, t.added = 0, 0
	return last
}

// compactEvery is the number of applied entries between attempts to drop some. Each attempt copies the pointers to the
// remaining entries.
const compactEvery = 250

// retain records an applied batch and drops the batches beyond the bounds for slow followers.
func (l *Log) retain(entries int, bytes uint64) {
	t, index := &l.mem.tail, l.applied.Load()
	t.add(index, entries, bytes)
	if t.droppable < compactEvery && t.added <= l.opts.SnapshotCatchUpBytes/residentPart {
		return
	}
	if err := l.dropRetained(index); err != nil {
		l.die(err)
	}
}

// dropRetained drops entries that are not needed once index is applied. It holds mu, so that raft can't promise an
// entry to the receiver of a snapshot while the entry is being dropped.
func (l *Log) dropRetained(index uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.mem.tail.drop(func(batch uint64) bool { return l.keeps(index-batch, l.mem.tail.bytes) })
	l.whole.beforeTail = max(l.whole.beforeTail, last)
	if l.unpinnedLocked() < last {
		if err := l.whole.evict(last, 0); err != nil {
			return fmt.Errorf("raftlog: evict pinned entries up to %d from memory: %w", last, err)
		}
	}
	l.forgetUnpinnedLocked()
	if err := l.mem.Compact(last); err != nil && !errors.Is(err, raft.ErrCompacted) {
		return fmt.Errorf("raftlog: drop entries up to %d from memory: %w", last, err)
	}
	return l.evictLocked()
}

// keeps says whether a batch that is behind entries old stays in a tail of so many bytes.
func (l *Log) keeps(behind, bytes uint64) bool {
	return hasOthers(l.conf) && behind < l.opts.SnapshotCatchUpEntries && bytes <= l.opts.SnapshotCatchUpBytes
}

// unapplied records the entries that are not applied here: those of the last run, and those from leaders. Guarded by
// Log.mu.
type unapplied struct {
	batches []mark // one for each message, or entry of the last run, oldest first
	bytes   uint64 // payload of batches
}

// add records entries, of which the last is index.
func (u *unapplied) add(index uint64, entries ...*raftpb.Entry) {
	bytes := uint64(0)
	for _, e := range entries {
		bytes += uint64(len(e.GetData()))
	}
	u.batches = append(u.batches, mark{index, bytes})
	u.bytes += bytes
}

// hasRoomLocked records the entries of a MsgApp. It returns false if this member can't take them, because too many are
// waiting to be applied: they stay in memory until then, and the store may refuse writes for days.
func (l *Log) hasRoomLocked(m *raftpb.Message) bool {
	applied := l.applied.Load()
	if m.GetIndex() < l.committed.Load() || m.GetIndex() > l.lastIndex {
		return true // raft takes no entries from this message, and its answer tells the leader where to continue
	}
	u := &l.unapplied
	for len(u.batches) > 0 && u.batches[0].index <= applied {
		u.bytes -= u.batches[0].bytes
		u.batches = u.batches[1:]
	}
	if len(m.GetEntries()) == 0 {
		return !l.backlogFullLocked() // the answer to an empty probe would make the leader send all entries again
	}
	n := len(u.batches)
	for ; n > 0 && u.batches[n-1].index > m.GetIndex(); n-- { // replaced by m
		u.bytes -= u.batches[n-1].bytes
	}
	u.batches = u.batches[:n]
	if l.backlogFullLocked() {
		return false
	}
	u.add(m.GetIndex()+uint64(len(m.GetEntries())), m.GetEntries()...)
	return true
}

// backlogFullLocked says whether the unapplied entries have reached their bounds. If none of them is committed, they
// don't count: they may be from an earlier leader, to be replaced.
func (l *Log) backlogFullLocked() bool {
	u := &l.unapplied
	n := len(u.batches)
	if n == 0 || l.committed.Load() <= l.applied.Load() {
		return false
	}
	return u.bytes >= l.opts.BacklogBytes || u.batches[n-1].index-u.batches[0].index >= l.opts.backlogEntries
}

// hasOthers says whether the cluster has more than one member. A member that joins needs a snapshot in any case, if the
// log no longer begins with its first entry.
func hasOthers(conf *raftpb.ConfState) bool {
	return len(conf.GetVoters())+len(conf.GetVotersOutgoing())+len(conf.GetLearners()) > 1
}
