// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"maps"
	"math"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # Nothing is left of a deleted row
//
// Rows hold Secrets, and whoever deletes or encrypts one wants its plain text gone. Three steps see to that:
//
//   - With secure_delete=FAST, SQLite overwrites a deleted row in the pages that it writes anyway.
//   - When SQLite moves rows between pages, it may leave a copy in the unused part of a page. So after deletions, the
//     pages in the -wal file are erased (unused.go) just before the checkpoint. The disk gets each of them only once.
//   - When the deletions are over, a sweep erases the pages that are still free, in slices of ordinary transactions.
//
// New rows overwrite free pages too, and a busy disk has no time to write these pages twice. So the sweep pauses in
// proportion to the new rows, and what they have left is erased before the next deletion at the latest.
//
// secure_delete=ON would leave the copies, too. And it would write each freed page twice, to the undo file and as
// zeros, although new rows or a vacuum take most of these pages a moment later.
//
// A deletion removes erasedMark from the sum in its own transaction, and the checkpoint after the sweep puts it back.
// If a file is opened without the mark, an older release has written to it, or a crash came in between. Its sweep
// erases all pages, and not only the free ones. So does the next sweep if the disk had no space for the second step.

const (
	// sweptBytes is the most that one slice of a sweep reads.
	sweptBytes = 8 << 20
	// eraseTime is how long a call of Erase holds, and how long Close goes on with a sweep.
	eraseTime = 2 * time.Second
	// sweepPause is the time after which a sweep that has failed goes on. The store works without it.
	sweepPause = time.Minute
	// pausePerByte is how long a sweep pauses for each byte of new rows. From 10 MB/s on, it does not run at all.
	pausePerByte = 100 * time.Nanosecond
)

// sweep is the work that a sweep has left: the free pages from one number on, and all pages from another, higher one.
// It ends before the page end. A sweep goes upwards, because the kernel reads ahead only in that direction.
type sweep struct{ free, all, end uint32 }

// hasAll says whether pages that are in use are left.
func (s sweep) hasAll() bool { return s.all < s.end }

func (s sweep) done() bool { return s.free >= s.end }

// erasure says which pages may have bytes of deleted rows. Only the writer uses it, but for its atomic fields.
type erasure struct {
	left    sweep
	frames  int64 // and the pages in the -wal file after this many frames, unless the sum has its mark
	retryAt time.Time
	// pausedUntil is the end of the pause for the last new rows.
	pausedUntil time.Time

	pending atomic.Bool               // left is not empty
	asked   atomic.Pointer[time.Time] // the last call of Erase
	served  *time.Time                // the one that the last slice has seen
}

// Erase says that the disk has space to erase pages, and has that done in the background. The caller repeats the call
// several times a second while it holds. While rows are added, each call gets one slice.
func (db *DB) Erase() {
	db.erasure.asked.Store(new(db.opts.Clock.Now()))
	if db.erasure.pending.Load() {
		db.wake()
	}
}

// sweepFree notes that any free page may have bytes of deleted rows.
func (db *DB) sweepFree() {
	db.sum.erased = false
	left := &db.erasure.left
	if !left.hasAll() {
		left.all = math.MaxUint32
	}
	left.free, left.end = 1, uint32(db.pages)+1
	db.erasure.pending.Store(true)
}

// sweepAll notes that any page may have bytes of deleted rows.
func (db *DB) sweepAll() {
	db.sweepFree()
	db.erasure.left.all = 1
}

// noSpaceToErase says whether the writer must not write more than it has to.
func (db *DB) noSpaceToErase() bool { return db.opts.DiskShort() || IsDiskFull(db.failure()) }

// endsWriter says whether nothing may be written after an error.
func endsWriter(err error) bool { return errors.Is(err, ErrForeignWrite) || isSyncFailure(err) }

// eraseAndCheckpoint makes a checkpoint, after the erasure of the pages that it copies.
func (db *DB) eraseAndCheckpoint() error {
	if !db.sum.erased {
		if err := db.eraseWAL(); endsWriter(err) {
			return checked(db.opts.Path, "erase", err)
		} else if err != nil {
			db.sweepAll() // the checkpoint still runs, because it may remove the cause
		}
	}
	return db.checkpoints.run()
}

// eraseWAL erases the pages in the -wal file that it has not seen yet.
func (db *DB) eraseWAL() error {
	wal, err := db.readWALAfter(db.erasure.frames)
	if err != nil {
		return err
	}
	swept := !db.erasure.pending.Load()
	if len(wal.pages) == 0 && !swept {
		return nil // there is no page to erase, and erasedMark can't be set yet
	}
	if db.noSpaceToErase() {
		return ErrDiskShort
	}
	if err := db.reserveAlways(db.pages * db.pageSize); err != nil { // the checkpoint's space comes first
		return err
	}
	err = db.transact(func() error {
		if err := erasePages(db.w, wal.pages); err != nil {
			return err
		}
		db.sum.erased = swept
		return nil
	})
	if err == nil {
		db.erasure.frames = wal.frames
	}
	return err
}

// erasePages erases pages within the open transaction.
func erasePages(c *sqlite.Conn, pages map[uint32]bool) error {
	e, err := newEraser(c)
	if err != nil {
		return err
	}
	for i, n := range slices.Sorted(maps.Keys(pages)) {
		if i%rowsPerTurn == 0 {
			runtime.Gosched()
		}
		if err := e.rewrite(n); err != nil {
			return err
		}
	}
	return nil
}

// maySweep says whether there is something to sweep, and the space for it.
func (db *DB) maySweep(now time.Time) bool {
	e := &db.erasure
	wanted := e.pending.Load() && e.asked.Load() != nil
	if !wanted || now.Before(e.retryAt) {
		return false
	}
	return !db.walIsKept(db.walBytes) && !db.noSpaceToErase()
}

// sweepDue says whether a slice of the sweep is due. Deletions would free more pages, and a vacuum cuts them off.
func (db *DB) sweepDue(now time.Time) bool {
	if !db.maySweep(now) {
		return false
	}
	s := db.Stats()
	if s.PendingDeletes != 0 || s.Vacuuming {
		return false
	}
	if now.Before(db.erasure.pausedUntil) && !db.erasure.left.hasAll() { // new rows overwrite only free pages
		return false
	}
	asked := db.erasure.asked.Load()
	if now.Sub(*asked) >= eraseTime {
		return false // the disk may no longer have the space
	}
	if asked != db.erasure.served {
		return true // each call of Erase gets a slice, also on a busy member
	}
	// Rows that wait for a long CommitInterval are no sign of a busy member.
	busy := s.BacklogRows != 0 && db.opts.CommitInterval <= db.quietTime()
	return !busy && now.Sub(db.lastRows) >= db.quietTime()
}

// EndSweep erases the free pages that the last deletion has left, and that no new row has taken since. The caller calls
// it before the next deletion, whose pages new rows would take first. Errors: ctx's, and those that end the writer.
func (db *DB) EndSweep(ctx context.Context) error {
	var ended atomic.Bool // the job may outlast ctx
	slice := func() error {
		if db.erasure.left.hasAll() || !db.maySweep(db.opts.Clock.Now()) { // a sweep of all pages has not paused
			ended.Store(true)
			return nil
		}
		return db.sweepSlice()
	}
	for !ended.Load() {
		if err := db.ask(ctx, &request{run: slice, aside: true}); err != nil {
			return err
		}
	}
	return nil
}

// sweepSlice erases some pages. Rows that move meanwhile do so through the -wal file. Errors: those that end the
// writer.
func (db *DB) sweepSlice() error {
	e := &db.erasure
	start := db.opts.Clock.Now()
	e.served = e.asked.Load()
	var left sweep
	err := db.transact(func() (err error) {
		left, err = e.left.slice(db.w, func() bool { return db.opts.Clock.Since(start) < sliceTime })
		return err
	})
	if endsWriter(err) {
		return checked(db.opts.Path, "erase", err)
	}
	if err != nil {
		e.retryAt = start.Add(sweepPause)
		db.opts.Logger.Warn("cannot erase the remains of deleted rows from the database", zap.String("path", db.opts.Path), zap.Error(err))
		return nil
	}
	if e.left.hasAll() && left.done() {
		db.opts.Logger.Info("erased the unused bytes of all pages of the database", zap.String("path", db.opts.Path))
	}
	e.left = left
	if left.done() {
		e.pending.Store(false)
		db.checkpoints.hurry() // the file still has the old pages
	}
	return nil
}

// finishSweep goes on with the sweep for a short time, before the database is closed. The next start does the rest.
func (db *DB) finishSweep() (err error) {
	for start := db.opts.Clock.Now(); err == nil && db.opts.Clock.Since(start) < eraseTime && db.maySweep(start); {
		if err = db.sweepSlice(); err == nil && db.walBytes >= db.opts.CheckpointBytes {
			err = db.eraseAndCheckpoint()
		}
	}
	return err
}

// slice erases pages within the open transaction, and returns what is left. It asks more now and then whether it may go
// on.
func (s sweep) slice(c *sqlite.Conn, more func() bool) (left sweep, err error) {
	e, err := newEraser(c)
	if err != nil {
		return s, err
	}
	n, end := s.free, min(s.end, e.count+1)
	for read := 0; n < end && read < sweptBytes/e.size; n++ {
		role, _, err := e.role(n)
		if err != nil {
			return s, err
		}
		if role != roleFree && n < s.all {
			continue
		}
		read++
		if read%rowsPerTurn == 0 && !more() {
			break
		}
		if err := e.rewrite(n); err != nil {
			return s, err
		}
	}
	return sweep{free: n, all: max(s.all, n), end: end}, nil
}
