// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"cmp"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
)

// The WAL may hold more entries after its last snapshot than fit into memory: another program may have written it, or
// a member with a larger budget. So a start reads the entries one by one, and keeps only those that it needs.

// resume checks that the log continues the state machine, and replays the entries that must not wait for raft.
func (l *Log) resume(rec *disk.Recovered, applied uint64, conf *raftpb.ConfState) error {
	last, _ := rec.Last()
	switch commit := rec.HardState.GetCommit(); {
	case applied > 0 && len(conf.GetVoters()) == 0 && len(conf.GetLearners()) == 0:
		return fmt.Errorf("raftlog: the state machine holds entries up to %d and no configuration", applied)
	case applied > last:
		return &StateAheadError{Applied: applied, Last: last}
	case commit > last:
		return fmt.Errorf("entries up to %d are committed, but the raft log ends at entry %d", commit, last)
	}
	l.identity, l.lastIndex = rec.Identity, last
	l.conf = cmp.Or(conf, new(raftpb.ConfState))
	l.applied.Store(applied)
	return l.replayBacklog(rec)
}

// replayBacklog applies the committed entries directly from the WAL if the unapplied entries are too many for raft,
// which needs them in memory. Fewer are left to the applier, so that a member whose store is stuck can still start.
func (l *Log) replayBacklog(rec *disk.Recovered) error {
	applied := l.applied.Load()
	var entries, bytes uint64
	err := rec.Each(applied, func(e *raftpb.Entry) error {
		entries++
		bytes += uint64(len(e.GetData()))
		return nil
	})
	// Beside a full backlog, a stuck store has applied some entries that it could not write.
	fits := entries <= l.opts.backlogEntries*3/2 && bytes <= l.opts.BacklogBytes*3/2
	if err != nil || fits {
		return err
	}
	l.opts.Logger.Info("replaying the WAL before this member starts, because its unapplied entries do not fit into memory",
		zap.Uint64("entries", entries), zap.Uint64("bytes", bytes))
	return l.applyCommitted(rec)
}

// applyCommitted applies the entries up to the saved commit index. Later ones may still be replaced.
func (l *Log) applyCommitted(rec *disk.Recovered) (err error) {
	// This node only computes the configuration after a change of membership. It gets no tick and no message.
	l.whole = wholeLog{memoryLog: &memoryLog{MemoryStorage: raft.NewMemoryStorage(), conf: l.conf}}
	if l.rn, err = raft.NewRawNode(l.raftConfig(0)); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	bytes := 0
	err = rec.Each(l.applied.Load(), func(e *raftpb.Entry) error {
		if e.GetIndex() > rec.HardState.GetCommit() {
			return nil
		}
		if err := l.applyEntry(e); err != nil {
			return err
		}
		if bytes += len(e.GetData()); bytes < maxApplyBytes && len(l.applier.run) < maxBatchEntries {
			return nil
		}
		bytes = 0
		return l.flushRun()
	})
	if err != nil {
		return err
	}
	return l.flushRun()
}

// recall returns a log with the entries that are not applied and, within the bounds for slow followers, the newest
// applied ones.
func (l *Log) recall(rec *disk.Recovered) (*memoryLog, error) {
	applied := l.applied.Load()
	index, term := rec.Snapshot.GetIndex(), rec.Snapshot.GetTerm() // of the entry before those that stay
	var entries []*raftpb.Entry
	var bytes uint64 // of those that are applied
	err := rec.Each(0, func(e *raftpb.Entry) error {
		entries = append(entries, e)
		if e.GetIndex() > applied {
			l.unapplied.add(e.GetIndex(), e)
			return nil
		}
		l.snapshots.applied.Add(uint64(len(e.GetData())))
		bytes += uint64(len(e.GetData()))
		for len(entries) > 0 && !l.keeps(applied-entries[0].GetIndex(), bytes) {
			index, term = entries[0].GetIndex(), entries[0].GetTerm()
			bytes -= uint64(len(entries[0].GetData()))
			entries[0] = nil
			entries = entries[1:]
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	m := &memoryLog{MemoryStorage: raft.NewMemoryStorage(), conf: l.conf}
	m.tail.begin(index)
	if index < applied {
		m.tail.add(applied, int(applied-index), bytes)
	}
	if index > 0 {
		before := &raftpb.SnapshotMetadata{Index: new(index), Term: new(term), ConfState: rec.Snapshot.GetConfState()}
		if err := m.begin(&raftpb.Snapshot{Metadata: before}); err != nil {
			return nil, fmt.Errorf("raftlog: begin after entry %d: %w", index, err)
		}
	}
	if err := m.Append(entries); err != nil {
		return nil, fmt.Errorf("raftlog: load entries: %w", err)
	}
	// The commit index on disk lags behind. Applied entries were committed.
	state := rec.HardState
	commit := max(state.GetCommit(), applied)
	return m, m.SetHardState(&raftpb.HardState{Term: new(state.GetTerm()), Vote: new(state.GetVote()), Commit: new(commit)})
}
