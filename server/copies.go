// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/server/copywatch"
)

// watchCopies begins to notice copies of the data directory. The node also runs without the watch.
func (n *node) watchCopies(dir datadir.Dir, clock clockwork.Clock) {
	w, err := copywatch.New(copywatch.Options{Store: dir.Store(), HistoryDir: dir.HistoryDir(), LogDir: dir.WAL, Now: clock.Now})
	if err != nil {
		n.logger.Warn("cannot detect when the data directory is being copied, so a copy that is made while the member runs may be "+
			"inconsistent", zap.Error(err))
		return
	}
	n.copies.Store(w) // from now on, beingCopied uses n.log
}

// closingSegment keeps a read of the member's own WAL from looking like a copy.
func (n *node) closingSegment(path string) {
	if w := n.copies.Load(); w != nil {
		w.ClosingSegment(path)
	}
}

// reportCopyAfter is longer than most reads by keelsonctl, or by the member itself when it installs a snapshot.
const reportCopyAfter = 30 * time.Second

// beingCopied says whether the store and the log must leave their files as they are, because another process may be
// copying them. It logs a long wait, and its end.
func (n *node) beingCopied() bool {
	w := n.copies.Load()
	copied := w != nil && n.waitsForCopy(w)
	isLong := copied && w.Age() >= reportCopyAfter
	switch {
	case n.reported.Swap(isLong) == isLong:
	case isLong:
		n.logger.Warn("another process is reading the data directory, so checkpoints are delayed and the files are growing. " +
			"If no backup is running, find the process with fuser or lsof")
	default:
		n.logger.Info("checkpoints no longer wait for a reader of the data directory")
	}
	return copied
}

// waitsForCopy says whether checkpoints wait. Any reader looks like a copy, so it must not cost the member what its
// writes need. The wait ends when the log has as many bytes since its last snapshot as a start may keep in memory,
// and well before a disk is down to its reserve: the -wal file and the log go on growing for a moment, and a new
// segment takes 64 MB at once.
func (n *node) waitsForCopy(w *copywatch.Watch) bool {
	if !w.Active() || n.log.ReplayBytes() >= n.backlog {
		return false
	}
	log, store, err := n.log.FreeBytes()
	return err == nil && min(log, store) > n.reserve
}
