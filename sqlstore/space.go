// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"sync"
	"time"

	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/sqlstore/sqldb"
)

// checkpointTime is how long the history of objects waits for a checkpoint that may free enough space.
const checkpointTime = 10 * time.Second

// MakeRoom makes room on the store's disk. The caller says at short intervals how many bytes are free. reserve is how
// many should be. Below twice the reserve, MakeRoom starts to return the space of deleted rows, which takes a while.
// Below the reserve, it takes space from those who need it less than writes do: from slow readers of snapshots, and
// then from the history of objects. It returns true if it has deleted the history, so that free is out of date.
// With space to spare, it lets the database erase what deleted rows have left.
func (s *Store) MakeRoom(free, reserve int64) bool {
	db := s.db.now()
	now := db.Stats()
	// While the -wal file can't be emptied, deletions and vacuums take space.
	if free < space.HurryFactor*reserve && !now.WALKept {
		s.compactor.hurryUp()
		if now.FreeBytes > sqldb.VacuumMinBytes {
			db.Vacuum()
		}
	}
	if free >= reserve+space.EraseMargin {
		db.Erase()
	}
	clock := s.opts.DB.Clock
	since := s.shortage.note(free < reserve, clock.Now())
	if free >= reserve || now.WALKept && clock.Since(since) < checkpointTime {
		return false
	}
	return s.past.GiveWay(s.ctx)
}

// shortage knows whether the store's disk has too few free bytes.
type shortage struct {
	mu    sync.Mutex
	since time.Time     // zero if it has enough
	begun chan struct{} // closed if it has too few
}

// note records whether the disk has too few free bytes, and returns since when.
func (s *shortage) note(short bool, now time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case short && s.since.IsZero():
		s.since = now
		close(s.begun)
	case !short && !s.since.IsZero():
		s.since, s.begun = time.Time{}, make(chan struct{})
	}
	return s.since
}

// lasts says whether the disk has too few free bytes now.
func (s *shortage) lasts() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.since.IsZero()
}

// begins returns a channel that is closed when the disk has too few free bytes.
func (s *shortage) begins() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun
}
