// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"go.uber.org/zap"
)

// The writer goroutine owns the writing connection. Each turn of its loop does
// at most one piece of each kind of work, the urgent kinds first, so that rows
// never wait for more than one slice of the others and none of them starves:
//
//	a transaction of rows with deletions, jobs asked for, a slice of deletions, a
//	checkpoint, a slice of vacuum, a slice of the sweep

// Waits between attempts while the disk refuses writes.
const (
	retryMin = 10 * time.Millisecond
	retryMax = time.Second
)

// SQLite also reports damage when the disk fails to read a page. Damage is therefore taken as real only after this many
// attempts in a row, over this time.
const (
	damageTries = 10
	damageTime  = 10 * time.Second
)

// retry records whether a kind of work currently fails, and the time of the next attempt.
type retry struct {
	err   error
	delay time.Duration
	at    time.Time

	// Number of failed attempts in a row, and the time of the first. Attempts that met damage are counted separately.
	tries int
	since time.Time
}

// failed records an error and schedules the next attempt.
func (r *retry) failed(err error, now time.Time) {
	if r.err == nil || IsDamage(err) != IsDamage(r.err) {
		r.tries, r.since = 0, now
	}
	r.tries++
	r.err = err
	r.delay = min(max(2*r.delay, retryMin), retryMax)
	r.at = now.Add(r.delay)
}

// hopeless says whether damage was reported for so long that it must be taken as real.
func (r *retry) hopeless(now time.Time) bool {
	return r.tries >= damageTries && now.Sub(r.since) >= damageTime
}

func (r *retry) succeeded() { *r = retry{} }

// due says whether the work may be tried now.
func (r *retry) due(now time.Time) bool { return r.err == nil || !now.Before(r.at) }

// write is the writer goroutine.
func (db *DB) write() {
	defer close(db.done)
	for {
		now := db.opts.Clock.Now()
		db.mu.Lock()
		end := db.stopping || db.fatal != nil
		db.mu.Unlock()
		if end {
			break
		}
		if !db.turn(now) {
			db.sleep(now)
		}
	}
	db.release()
}

// release answers all waiting calls when the writer ends.
func (db *DB) release() {
	db.mu.Lock()
	defer db.mu.Unlock()
	end := db.fatal
	if end == nil {
		end = ErrClosed
	}
	for _, w := range db.waiters {
		w.ch <- end
	}
	for _, r := range db.requests {
		r.done <- end
	}
	for _, d := range db.deletes {
		d.done <- end
	}
	db.waiters, db.requests, db.deletes = nil, nil, nil
	db.endVacuum()
	db.room.Broadcast()
}

// turn does the work that is due. It returns false if no work was due.
func (db *DB) turn(now time.Time) bool {
	busy := false
	if batches := db.take(now); batches != nil && db.rowRetry.due(now) {
		before := db.rowRetry.delay
		err := db.attempt(&db.rowRetry, func() error { return db.commit(batches) })
		if db.rowRetry.delay == retryMax { // it has failed for more than a second
			if before < retryMax {
				db.opts.Logger.Error("the database still cannot be written after more than a second of retries",
					zap.String("path", db.opts.Path), zap.Error(err))
			}
			db.answer(fmt.Errorf("%w: %w", ErrBehind, err), func(w waiter) bool { return w.givesUp })
		}
		busy = true
	}
	if r := db.nextRequest(); r != nil {
		if r.aside {
			r.done <- db.runAside(r.run)
		} else {
			r.done <- db.attempt(&db.checkpoints.retry, r.run)
		}
		busy = true
	}
	for _, work := range []struct {
		due   func() bool
		retry *retry
		run   func() error
	}{
		{func() bool { return db.deleteDue(now) }, &db.deleteRetry, db.deleteSlice},
		{func() bool { return db.checkpoints.due(now) }, &db.checkpoints.retry, db.eraseAndCheckpoint},
		{func() bool { return db.vacuumDue(now) }, &db.vacuumRetry, db.vacuumSlice},
		{func() bool { return db.sweepDue(now) }, &db.sweepRetry, db.sweepSlice},
	} {
		// Failed work is tried again even if it is no longer due, to detect the end of the failure.
		if work.retry.due(now) && (work.retry.err != nil || work.due()) {
			db.attempt(work.retry, work.run)
			busy = true
		}
	}
	return busy
}

// sleep waits until a batch is enqueued or work becomes due.
func (db *DB) sleep(now time.Time) {
	select {
	case <-db.wakeup:
	case <-db.alarm(now):
	}
}

// alarm returns a timer for the next work that becomes due by time, nil if there is no such work.
func (db *DB) alarm(now time.Time) <-chan time.Time {
	var next time.Time
	at := func(t time.Time) {
		if next.IsZero() || t.Before(next) {
			next = t
		}
	}
	db.mu.Lock()
	if len(db.backlog) > 0 {
		if db.rowRetry.err == nil {
			at(db.backlog[0].at.Add(db.opts.CommitInterval))
		} else {
			at(db.rowRetry.at)
		}
	}
	if len(db.deletes) > 0 && db.deleteRetry.err == nil && !db.paused() {
		at(db.deleteAt())
	}
	db.mu.Unlock()
	for _, r := range []*retry{&db.deleteRetry, &db.checkpoints.retry, &db.vacuumRetry} {
		if r.err != nil {
			at(r.at)
		}
	}
	if db.checkpoints.retry.err == nil && db.walBytes > 0 {
		due := db.checkpoints.next()
		at(due)
	}
	if db.vacuumRetry.err == nil && db.freePages > db.toleratedPages() {
		at(db.spare.since.Add(db.opts.spareTime))
	}
	if next.IsZero() {
		return nil
	}
	return db.opts.Clock.After(max(next.Sub(now), 0))
}

// attempt runs one piece of work and records its failures. Errors that may pass are retried, others end the writer.
func (db *DB) attempt(r *retry, run func() error) error {
	before := db.failure()
	err := run()
	if err == nil {
		r.succeeded()
	} else {
		now := db.opts.Clock.Now()
		r.failed(err, now)
		corrupt := IsDamage(err) && !errors.Is(err, syscall.EIO) && r.hopeless(now)
		if isSyncFailure(err) || errors.Is(err, ErrForeignWrite) || corrupt ||
			r == &db.rowRetry && !mayPass(err) {
			db.mu.Lock()
			db.fatal = err
			db.mu.Unlock()
		}
	}
	after := db.failure()
	db.mu.Lock()
	db.stats.Err = after
	db.room.Broadcast()
	db.mu.Unlock()
	if before == nil && after != nil {
		db.opts.Logger.Warn("database can't be written", zap.String("path", db.opts.Path), zap.Error(after))
		db.opts.OnError(after)
	} else if before != nil && after == nil {
		db.opts.Logger.Info("database can be written again", zap.String("path", db.opts.Path))
		db.opts.OnError(nil)
	}
	return err
}

// runAside runs work without which the store goes on. Only an error after which nothing may be written is recorded.
func (db *DB) runAside(run func() error) error {
	err := run()
	if endsWriter(err) {
		return db.attempt(new(retry), func() error { return err })
	}
	return err
}

// failure returns the reason why the writer can't work at the moment.
func (db *DB) failure() error {
	db.mu.Lock()
	fatal := db.fatal
	db.mu.Unlock()
	if fatal != nil {
		return fatal
	}
	return errors.Join(db.rowRetry.err, db.deleteRetry.err, db.checkpoints.retry.err, db.vacuumRetry.err)
}

// rowsDue says whether a transaction of rows is due. Holds mu.
func (db *DB) rowsDue(now time.Time) bool {
	if len(db.backlog) == 0 {
		return false
	}
	full := db.backlogBytes >= db.opts.txBytes || db.backlogRows >= db.opts.txRows || db.blocked > 0
	return full || len(db.waiters) > 0 || !now.Before(db.backlog[0].at.Add(db.opts.CommitInterval))
}

// take returns the batches of the next transaction, nil if no transaction is due. The batches stay in the backlog until
// they are committed.
func (db *DB) take(now time.Time) []*queued {
	db.mu.Lock()
	defer db.mu.Unlock()
	if !db.rowsDue(now) {
		return nil
	}
	rows, bytes := 0, int64(0)
	for i, q := range db.backlog {
		rows += len(q.batch.Rows)
		bytes += q.bytes
		if i > 0 && (rows > db.opts.txRows || bytes > db.opts.txBytes) {
			return db.backlog[:i:i]
		}
	}
	return db.backlog[:len(db.backlog):len(db.backlog)]
}

// commit writes the batches in one transaction and informs the waiters.
func (db *DB) commit(batches []*queued) error {
	done, deleted := sum(batches), 0
	err := db.transact(func() (err error) {
		// After a failure, rows and deletions are tried alone.
		if db.rowRetry.err == nil && db.deleteRetry.err == nil && !db.paused() {
			if deleted, err = db.deleteSome(deletedBeside(done), deleteTime, sliceBytes+done.bytes); err != nil {
				return err
			}
		}
		return db.apply(batches)
	})
	if err != nil {
		return checked(db.opts.Path, "commit", err)
	}
	if done.rows > 0 {
		db.lastRows = db.opts.Clock.Now()
		db.erasure.pausedUntil = db.lastRows.Add(time.Duration(done.bytes) * pausePerByte)
	}
	db.deleted(deleted)
	db.mu.Lock()
	clear(db.backlog[:len(batches)])
	if db.backlog = db.backlog[len(batches):]; len(db.backlog) == 0 {
		db.backlog = nil
	}
	db.backlogBytes -= done.bytes
	db.backlogRows -= done.rows
	db.committed += uint64(len(batches))
	s := &db.stats
	s.CommittedSeq = max(s.CommittedSeq, done.lastSeq)
	s.CommittedIndex = max(s.CommittedIndex, done.applied)
	s.Commits++
	s.CommittedRows += int64(done.rows)
	lastSeq, committed := s.CommittedSeq, db.committed
	db.room.Broadcast()
	db.mu.Unlock()
	db.answer(nil, func(w waiter) bool { return w.ticket <= committed })
	db.opts.OnCommit(lastSeq, db.commitTook)
	return nil
}

// answer gives err to those who wait for a commit and match.
func (db *DB) answer(err error, match func(w waiter) bool) {
	db.mu.Lock()
	defer db.mu.Unlock()
	kept := db.waiters[:0]
	for _, w := range db.waiters {
		if match(w) {
			w.ch <- err
		} else {
			kept = append(kept, w)
		}
	}
	db.waiters = kept
}

// summary is the sum of several batches.
type summary struct {
	lastSeq int64
	applied uint64
	rows    int
	bytes   int64
}

func sum(batches []*queued) (s summary) {
	for _, q := range batches {
		s.bytes += q.bytes
		s.rows += len(q.batch.Rows)
		if n := len(q.batch.Rows); n > 0 {
			s.lastSeq = q.batch.Rows[n-1].Seq
		}
		s.applied = max(s.applied, q.batch.AppliedIndex)
	}
	return s
}

// transact runs fn in one transaction and updates the sizes.
func (db *DB) transact(fn func() error) error {
	defer func() { _ = db.guard.hold() }() // the next checkpoint returns the error
	err := db.w.Exec("BEGIN IMMEDIATE")
	if err != nil {
		return err
	}
	var pages, free int64
	before := db.sum
	if err = db.checkAlone(); err == nil {
		err = fn()
	}
	if err == nil {
		err = db.writeSum(before.String())
	}
	if err == nil {
		pages, free, err = db.countPages()
	}
	if err == nil {
		err = db.reserve(pages * db.pageSize)
	}
	if err == nil {
		start := db.opts.Clock.Now()
		err = db.w.Exec("COMMIT")
		_ = db.guard.hold() // at once: other processes wait for the lock
		db.commitTook = db.opts.Clock.Now().Sub(start)
	}
	if err != nil {
		// After some errors SQLite has rolled back by itself, and says so here.
		_ = db.w.Exec("ROLLBACK")
		db.sum = before
		db.sharer.bases.clear()
		db.sharer = newSharer(db.w, db.opts) // it may know bases that were rolled back
		db.changesKnown = false              // the disk may have failed after the change
		return err
	}
	db.noteCommit()
	db.setSizes(pages, free)
	return nil
}

// countPages returns the pages of the database and those of them that are free.
func (db *DB) countPages() (pages, free int64, err error) {
	if pages, err = db.w.Int("PRAGMA page_count"); err != nil {
		return 0, 0, err
	}
	free, err = db.w.Int("PRAGMA freelist_count")
	return pages, free, err
}

// setSizes notes the sizes after a transaction. It tells copies that they are late when the -wal file has grown by half
// its bound, because a checkpoint may be put off until the file has reached the bound itself.
func (db *DB) setSizes(pages, free int64) {
	// A size that can't be read now is read again after the next transaction.
	if wal, err := fileSize(db.opts.Path + "-wal"); err == nil {
		db.walBytes = wal
	}
	db.copies.hurry(db.walBytes, db.maxCopiedWAL(pages*db.pageSize)/2)
	db.pages, db.freePages = pages, free
	db.mu.Lock()
	defer db.mu.Unlock()
	db.stats.TotalBytes, db.stats.FreeBytes = pages*db.pageSize, free*db.pageSize
	db.stats.WALBytes, db.stats.SavedBytes = db.walBytes, max(db.sum.saved, 0)
}
