// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelson/copywatch"
	"keelson.io/keelson/sqlstore/replica"
)

// watchCopies begins to notice copies of the data directory. The node also runs without the watch.
func (n *node) watchCopies(dir datadir.Dir, clock clockwork.Clock) {
	w, err := copywatch.New(copywatch.Options{Store: dir.Store(), LogDir: dir.WAL, Now: clock.Now})
	if err != nil {
		n.logger.Warn("copies of the data directory may be torn while the member runs", zap.Error(err))
		return
	}
	n.copies.Store(w) // from now on, beingCopied uses n.log and n.machine
}

// closingSegment keeps a read of the member's own WAL from looking like a copy.
func (n *node) closingSegment(path string) {
	if w := n.copies.Load(); w != nil {
		w.ClosingSegment(path)
	}
}

// beingCopied says whether the store and the log must leave their files as they are, because another process may be
// copying them.
func (n *node) beingCopied() bool {
	copied := n.waitsForCopy()
	n.reportReader(copied)
	return copied
}

// heldByReader says whether checkpoints wait for another process.
func (n *node) heldByReader() bool {
	n.reportReader(n.waitsForCopy())
	return n.reported.Load()
}

// reportReader logs each change. While a snapshot is installed, the reader may be this member. Checkpoints wait all the
// same, but nobody is sent to look for another process.
func (n *node) reportReader(copied bool) {
	if copied && n.machine.steps.Load() > 0 {
		return
	}
	switch {
	case n.reported.Swap(copied) == copied:
	case copied:
		n.logger.Warn("if no backup is being made, find the process with fuser or lsof: " +
			"another process reads the data directory and holds checkpoints back, so the files grow")
	default:
		n.logger.Info("checkpoints no longer wait for a reader of the data directory")
	}
}

// waitsForCopy says whether checkpoints wait. Any reader looks like a copy, so it must not cost the member what its
// writes need. The wait ends when the log has as many bytes since its last snapshot as a start may read into memory,
// and well before a disk is down to its reserve: the -wal file and the log go on growing for a moment, and a new
// segment takes 64 MB at once.
func (n *node) waitsForCopy() bool {
	w := n.copies.Load()
	if w == nil || !w.Active() || n.log.ReplayBytes() >= n.backlog {
		return false
	}
	log, store, err := n.log.FreeBytes()
	return err == nil && min(log, store) > n.reserve
}

// afterInstall is longer than the five seconds for which package copywatch takes a read for a copy.
const afterInstall = 7 * time.Second

// installer is a state machine that knows when it reads a received snapshot, or replaces the store by it.
type installer struct {
	*replica.StateMachine
	clock clockwork.Clock
	steps atomic.Int32 // that run, or have ended less than afterInstall ago
}

// VerifySnapshot is the first step.
func (i *installer) VerifySnapshot(ctx context.Context, s *raftpb.Snapshot, path string) error {
	defer i.beginStep()()
	return i.StateMachine.VerifySnapshot(ctx, s, path)
}

// Restore is the second step.
func (i *installer) Restore(ctx context.Context, s *raftpb.Snapshot) error {
	defer i.beginStep()()
	return i.StateMachine.Restore(ctx, s)
}

func (i *installer) beginStep() (end func()) {
	i.steps.Add(1)
	return func() {
		i.clock.AfterFunc(afterInstall, func() { i.steps.Add(-1) })
	}
}
