// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/raftlog/disk"
)

// snapshotter makes snapshots, one at a time. Its role belongs to the snapshot in progress, or to an installation.
type snapshotter struct {
	role *role

	// Guarded by the applier's role.
	index uint64 // of the last snapshot that has begun
	bytes uint64 // value of the counter applied when it began

	// giveUp ends the wait for the state machine of the last snapshot that has begun. Guarded by Log.mu; may be nil.
	giveUp context.CancelFunc

	applied atomic.Uint64 // counts the payload of applied entries, from the log's first entry at the start on
	saved   atomic.Uint64 // value of the counter applied at the last snapshot that was completed
}

// begin makes the next snapshot count from index.
func (s *snapshotter) begin(index uint64) { s.index, s.bytes = index, s.applied.Load() }

// maybeSnapshot begins a snapshot in the background when enough entries were applied since the last. It records the
// membership now, in the path of applying.
func (l *Log) maybeSnapshot(bytes uint64) {
	applied := l.snapshots.applied.Add(bytes)
	index := l.applied.Load()
	if index-l.snapshots.index < l.opts.SnapshotCount && applied-l.snapshots.bytes < l.opts.SnapshotBytes {
		return
	}
	if l.opts.PutOffSnapshots != nil && l.opts.PutOffSnapshots() {
		return
	}
	if !l.snapshots.role.acquire() {
		return // the last snapshot is still being made; try again after the next batch
	}
	data, err := l.sm.SnapshotData()
	l.snapshots.begin(index)
	if err != nil {
		l.endSnapshot()
		l.snapshotFailed(index, err)
		return
	}
	ctx, giveUp := context.WithCancel(l.ctx)
	l.mu.Lock()
	conf := l.conf
	l.snapshots.giveUp = giveUp
	l.mu.Unlock()
	s := &raftpb.Snapshot{
		Data:     data,
		Metadata: &raftpb.SnapshotMetadata{Index: new(index), Term: new(l.appliedTerm.Load()), ConfState: conf},
	}
	l.background(func() {
		defer giveUp()
		l.snapshot(ctx, s, applied)
	})
}

// ReplayBytes returns the payload of the entries that were applied since the last snapshot, in bytes. The next start
// reads them again.
func (l *Log) ReplayBytes() uint64 { return l.snapshots.applied.Load() - l.snapshots.saved.Load() }

// snapshot makes the state machine durable and then releases the log before that point (invariant 3). applied is the
// payload that was applied until then.
func (l *Log) snapshot(ctx context.Context, s *raftpb.Snapshot, applied uint64) {
	defer l.endSnapshot()
	start, index := l.opts.Clock.Now(), s.GetMetadata().GetIndex()
	durable, err := l.sm.Persist(ctx)
	if err != nil && ctx.Err() != nil {
		return // a snapshot from another member takes its place, or the log stops
	}
	if err != nil {
		err = fmt.Errorf("cannot flush the store to disk: %w", err)
	} else if durable < index {
		err = fmt.Errorf("the store is flushed to disk only up to entry %d", durable)
	}
	final := false
	if err == nil {
		err = l.storage.SaveSnapshot(s)
		if errors.Is(err, disk.ErrNotPurged) {
			l.opts.Logger.Warn("cannot remove old WAL or raft snapshot files", zap.Error(err))
			err = nil // the snapshot itself is saved
		}
		final = err != nil && !errors.Is(err, disk.ErrNotSaved)
	}
	if err != nil {
		l.snapshotFailed(index, err)
	}
	if final {
		l.die(fmt.Errorf("cannot write to the WAL: %w", err)) // the failure is the log's: its file cannot be written
	}
	if err != nil {
		return
	}
	l.snapshots.saved.Store(applied)
	l.opts.Logger.Info("saved snapshot to disk", zap.Uint64("snapshot-index", index), zap.Uint64("durable-index", durable),
		zap.Duration("took", l.opts.Clock.Now().Sub(start)))
	if l.opts.Events.SnapshotSaved != nil {
		l.opts.Events.SnapshotSaved(SnapshotInfo{Index: index, Durable: durable})
	}
}

// endSnapshot releases the snapshotter's role. A snapshot that became due in the meantime is made after the next batch.
// A snapshot offered by another member is considered now.
func (l *Log) endSnapshot() {
	for !l.snapshots.role.release() {
	}
	if l.hasOffer() {
		l.wakeApplier()
	}
}

func (l *Log) snapshotFailed(index uint64, err error) {
	if l.ctx.Err() != nil {
		return // the log stops; the next start replays more entries
	}
	l.opts.Logger.Error("cannot save a raft snapshot, so old WAL files cannot be removed yet",
		zap.Uint64("snapshot-index", index), zap.Error(err))
	if l.opts.Events.SnapshotFailed != nil {
		l.opts.Events.SnapshotFailed(err)
	}
}
