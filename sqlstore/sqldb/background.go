// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"
)

// A slice of background work ends after sliceTime, or when it has written sliceBytes to the -wal file. SQLite's cache
// may hold as much again. So a slice needs little space on a disk that is nearly full.
const (
	sliceTime  = 5 * time.Millisecond
	sliceBytes = 1 << 20
	sliceRows  = 1000
	// vacuumBytes are returned in one transaction.
	vacuumBytes = 512 << 10
)

// quietTime returns the time without a transaction of rows after which background work does not wait for the next one.
// A long CommitInterval must not keep deleted Secrets in the file.
func (db *DB) quietTime() time.Duration { return min(db.opts.CommitInterval, DefaultCommitInterval) }

// # When rows are deleted
//
// SQLite writes the page of a deleted row, even if the page becomes free. If rows that the same transaction adds use
// this page, it is written once for both. While rows are added, deletions are therefore part of the transactions that
// add them. Otherwise deletions have transactions of their own, in slices.

const (
	// deleteTime bounds the time that a transaction of rows spends on deletions.
	deleteTime = 50 * time.Millisecond
	// deleteEvery is the time between slices of deletions that are in a hurry, while rows are added.
	deleteEvery = sliceTime
)

// deletedBeside returns how many rows are deleted beside some new ones. They are more, because a compaction should end
// long before the next one.
//
// Large rows are deleted much faster. They have pages of their own, which SQLite frees without writing them. If such a
// page is reused before the next checkpoint, it must be saved in the undo file, but later it need not be.
func deletedBeside(added summary) int { return max(2*added.rows+1, int(added.bytes/DefaultPageSize)) }

// deletion is a call of Delete: the sequence numbers of the rows. The writer has deleted some of them. For a call of
// TrimBases, the numbers are ids of bases, and uses is set.
type deletion struct {
	seqs []int64
	uses *baseUses
	done chan error // capacity 1
}

// Delete removes rows that were enqueued before, and returns when the deletion is committed. After a crash, or when ctx
// ends, only some of the rows may be gone. The DB keeps seqs and sorts them.
//
// A page is written once for all rows that are deleted from it before the next checkpoint. Neighbours should therefore
// be deleted soon after each other.
func (db *DB) Delete(ctx context.Context, seqs []int64) error {
	if len(seqs) == 0 {
		return nil
	}
	slices.Sort(seqs)
	if seqs[len(seqs)-1] > db.Stats().CommittedSeq {
		if err := db.Flush(ctx); err != nil {
			return err
		}
	}
	return db.remove(ctx, &deletion{seqs: seqs})
}

// remove hands a deletion to the writer, and waits until it is committed.
func (db *DB) remove(ctx context.Context, d *deletion) error {
	d.done = make(chan error, 1)
	db.mu.Lock()
	if err := db.ended(); err != nil {
		db.mu.Unlock()
		return err
	}
	db.deletes = append(db.deletes, d)
	db.stats.PendingDeletes += int64(len(d.seqs))
	db.wake()
	db.mu.Unlock()
	return db.await(ctx, d.done)
}

// SQLite trusts the tree to find the first row. The plus sign has it look at each one, so that a corrupt tree can't
// make it delete others.
const deleteRows = "DELETE FROM stored WHERE seq BETWEEN ?1 AND ?2 AND +seq >= ?1"

// deleteRun deletes the rows from first to last. If a corrupt tree hid one, a later start could bring its key back.
func (db *DB) deleteRun(first, last int64) error {
	if err := db.w.Exec(deleteRows, first, last); err != nil {
		return err
	}
	if int64(db.w.Changes()) == last-first+1 {
		return nil
	}
	err := checkPages(context.Background(), db.w, "PRAGMA quick_check(stored)")
	if errors.Is(err, ErrCorrupt) {
		return badRow(&Row{Seq: first}, "it cannot be found in the table's B-tree")
	}
	return err
}

// neighbours returns how many of the first numbers follow each other without a
// gap, at most limit.
func neighbours(seqs []int64, limit int) int {
	n := 1
	for n < len(seqs) && n < limit && seqs[n] <= seqs[n-1]+1 {
		n++
	}
	return n
}

// deleteDue says whether deletions need a transaction of their own.
func (db *DB) deleteDue(now time.Time) bool {
	db.mu.Lock()
	defer db.mu.Unlock()
	return len(db.deletes) > 0 && !db.paused() && (db.rowRetry.err != nil || !now.Before(db.deleteAt()))
}

// deleteAt returns the time at which the next deletion stops waiting for new rows: when none have come for
// quietTime or, if the deletions are in a hurry, deleteEvery after the last slice.
func (db *DB) deleteAt() time.Time {
	at := db.lastRows.Add(db.quietTime())
	if soon := db.lastDelete.Add(deleteEvery); soon.Before(at) && db.opts.Hurry() {
		return soon
	}
	return at
}

// deleteSlice deletes some of the rows of the oldest deletion.
func (db *DB) deleteSlice() error {
	n := 0
	err := db.transact(func() (err error) {
		n, err = db.deleteSome(sliceRows, sliceTime, sliceBytes)
		return err
	})
	db.lastDelete = db.opts.Clock.Now()
	if err != nil {
		return checked(db.opts.Path, "delete", err)
	}
	db.deleted(n)
	return nil
}

// deleteSome deletes up to limit rows of the oldest deletion within the open transaction, for about the given time and
// bytes of changed pages, and returns their number.
func (db *DB) deleteSome(limit int, bound time.Duration, bytes int64) (n int, err error) {
	db.mu.Lock()
	if len(db.deletes) == 0 {
		db.mu.Unlock()
		return 0, nil
	}
	seqs, uses := db.deletes[0].seqs, db.deletes[0].uses
	db.mu.Unlock()
	db.sweepFree()
	start, written := db.opts.Clock.Now(), db.w.PagesWritten()
	for looked := 0; n < len(seqs) && n < limit && int64(db.w.PagesWritten()-written)*db.pageSize < bytes; {
		if n >= looked+rowsPerTurn {
			runtime.Gosched()
			if looked = n; db.opts.Clock.Now().Sub(start) > bound {
				break
			}
		}
		run := 1
		if uses != nil {
			err = db.trimBase(seqs[n], uses)
		} else {
			run = neighbours(seqs[n:], rowsPerTurn)
			err = db.deleteRun(seqs[n], seqs[n+run-1])
		}
		if err != nil {
			return n, err
		}
		n += run
	}
	return n, nil
}

// deleted records that the first n rows of the oldest deletion are gone.
func (db *DB) deleted(n int) {
	if n == 0 {
		return
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	db.stats.PendingDeletes -= int64(n)
	d := db.deletes[0]
	if d.uses == nil {
		db.noteUntrimmed()
		db.stats.DeletedRows += int64(n)
	}
	if d.seqs = d.seqs[n:]; len(d.seqs) == 0 {
		db.deletes = db.deletes[1:]
		d.done <- nil
		// The sweep follows, and need not save the pages in the undo file that are free at a checkpoint.
		if (db.freePages-db.checkpoints.freePages)*db.pageSize > sliceBytes {
			db.checkpoints.hurry()
		}
	}
}

// # When free pages are returned
//
// Compaction frees pages, and new rows use them before the file grows. To return pages to the file system, pages must
// be moved from the end of the file, which costs several writes each. A cluster that is compacted every few minutes
// needs most free pages again before the next compaction. The writer therefore returns only pages that nothing has used
// for spareTime, and only if there are many: more than VacuumMinBytes and more than vacuumPercent of the file.
// It keeps half of that, and only uses the time in which no transaction of rows is due. Vacuum requests the return of
// all free pages. Its slices take turns with the transactions of rows.

// spare finds out how many free pages are not needed. Only the writer uses it.
type spare struct {
	since time.Time
	least int64 // the smallest number of free pages since then
	pages int64 // to be returned
}

// look takes note of the number of free pages. Each time that every has passed, it decides how many pages to return:
// none, unless more than tolerated were free all the time.
func (s *spare) look(now time.Time, every time.Duration, free, tolerated int64) {
	s.least = min(s.least, free)
	if now.Sub(s.since) < every {
		return
	}
	s.pages = 0
	if s.least > tolerated {
		s.pages = s.least - tolerated/2
	}
	s.since, s.least = now, free
}

// toleratedPages is the number of free pages that are never returned without a request.
func (db *DB) toleratedPages() int64 {
	return max(db.opts.vacuumMinBytes/db.pageSize, db.pages*int64(db.opts.vacuumPercent)/100)
}

// Vacuum starts to return all free pages to the file system, in the background and in slices. It returns at once. Stats
// shows the progress. The channel is closed when all pages are returned or the writer has ended.
func (db *DB) Vacuum() <-chan struct{} {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.vacuumed != nil { // a vacuum is running
		return db.vacuumed
	}
	done := make(chan struct{})
	if db.ended() != nil {
		close(done)
		return done
	}
	db.vacuumed = done
	db.stats.Vacuuming = true
	db.wake()
	return done
}

// endVacuum reports the end of a vacuum to its callers. Holds mu.
func (db *DB) endVacuum() {
	if db.vacuumed != nil {
		close(db.vacuumed)
		db.vacuumed = nil
	}
}

// vacuumDue says whether a slice is due by the policy above.
func (db *DB) vacuumDue(now time.Time) bool {
	db.spare.look(now, db.opts.spareTime, db.freePages, db.toleratedPages())
	db.mu.Lock()
	defer db.mu.Unlock()
	db.stats.Vacuuming = db.vacuumed != nil || db.spare.pages > 0
	return !db.paused() && (db.vacuumed != nil || db.spare.pages > 0 && len(db.deletes) == 0 && !db.rowsDue(now))
}

// vacuumSlice returns some free pages.
func (db *DB) vacuumSlice() error {
	start := db.opts.Clock.Now()
	before, stuck := db.pages, false
	for db.freePages > 0 && !stuck && db.opts.Clock.Now().Sub(start) < sliceTime {
		was := db.freePages
		err := db.transact(func() error {
			return db.w.Exec(fmt.Sprintf("PRAGMA incremental_vacuum(%d)", vacuumBytes/db.pageSize))
		})
		if err != nil {
			return checked(db.opts.Path, "vacuum", err)
		}
		stuck = db.freePages >= was
	}
	db.spare.pages -= before - db.pages
	db.mu.Lock()
	defer db.mu.Unlock()
	db.stats.VacuumedPages += max(before-db.pages, 0)
	if db.freePages == 0 || stuck {
		if db.vacuumed != nil {
			db.checkpoints.hurry() // the file becomes smaller with the next checkpoint
		}
		db.spare.pages = 0
		db.stats.Vacuuming = false
		db.endVacuum()
	}
	return nil
}
