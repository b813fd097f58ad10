// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import "time"

const (
	// lateRows is the age from which the rows in the backlog show a slow disk. A fast one makes room in no time.
	lateRows = time.Second
	// readerGrace is the time for the backlog to recover from a reader.
	readerGrace = time.Minute
)

// Overloaded says whether rows come faster than the disk takes them, so that Write is going to block. The backlog is
// meant for what passes by itself: a disk that refuses writes, and the long checkpoint after a backup, a join or
// another reader. Those don't count.
func (db *DB) Overloaded() bool {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.backlogBytes < max(db.opts.BacklogBytes/2, db.opts.txBytes) || db.stats.Err != nil {
		return false
	}
	if db.walIsKept(db.stats.WALBytes) || db.opts.Clock.Since(db.lastKept) < readerGrace {
		return false
	}
	return db.opts.Clock.Since(db.backlog[0].at) >= lateRows
}
