// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	sqlite3 "modernc.org/sqlite/lib"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # How rows get from the -wal file into the database file
//
// Problem. SQLite's WAL mode allows other processes to read while the node writes, but it writes each page twice: into
// the -wal file, which it syncs, and then into the database file. With the log's copy this makes three writes, which
// wear out flash storage. The -wal file need not survive a loss of power, since the log can replay its content. SQLite
// syncs it only for the case of an interrupted checkpoint: the database file is then partly old and partly new, and
// only a complete -wal file can repair it.
//
// Light mode. The writing connection runs with synchronous=OFF. The checkpoint is made safe by saving the pages that it
// is going to overwrite. These are few, except during a compaction, because most rows go to new pages. The writer
//
//  1. saves them in the undo file and syncs it,
//  2. has SQLite copy the -wal file into the database file,
//  3. writes the database file to the disk in pieces, and syncs it,
//  4. truncates the -wal file to no bytes, and syncs it,
//  5. clears the undo file and syncs it.
//
// The kernel is never asked to write the pages of the -wal file. They are usually gone before it would write them on
// its own. With a long CommitInterval they stay longer, but are few.
//
// Why it is safe. Let S0 be the state in the database file before step 1, and S1 the state after the checkpoint.
//
//   - Until the end of step 1 the file is S0 and is not changed.
//   - From then until the end of step 5, recovery restores the saved pages and truncates the file to its old size. The
//     result is S0, however much of S1 has reached the disk.
//   - After step 5 the file is S1, and on disk.
//
// The -wal file on the disk is from a single generation, which began when the file was empty and the database file was
// S0. Its frames carry checksums over all earlier frames. The part that SQLite accepts therefore leads from S0 to a
// later state, never to a mixture. Step 4 prevents an older generation from coming back. In each case recovery finds
// the state after some batch, and this batch is not older than the last index that Persist returned.
//
// Full mode. Step 4 fails while another connection reads an old state of the database, as each Copy does until it is
// closed. The -wal file then grows with every write, and a Copy is ended when it has grown too much. The writer syncs
// the -wal file, clears the undo file and sets synchronous=NORMAL. SQLite then does all its own syncs, at the old cost,
// until a checkpoint can empty the file. The writer also uses full mode after a step has failed, at the start, and for
// a -wal file that was kept for somebody: the undo file could get as long. A failed sync ends the writer: the kernel
// drops data that it could not write, so only recovery at the next start can determine what is on disk.

// step names what a checkpoint has just done.
type step string

const (
	stepSaved   step = "undo file saved and synced"
	stepCopied  step = "-wal file copied"
	stepSynced  step = "database file synced"
	stepEmptied step = "-wal file emptied"
	stepSealed  step = "-wal file synced"
	stepCleared step = "undo file cleared and synced"
)

// SQLite's settings for the two modes.
const (
	lightSync = "PRAGMA synchronous=OFF"
	fullSync  = "PRAGMA synchronous=NORMAL"
)

// gateWait is how long a checkpoint waits until this process's readers have finished, so that the -wal file can be
// emptied.
const gateWait = 100 * time.Millisecond

// Persist makes everything enqueued before the call durable and returns the durable applied index. It may be called
// again after an error, unless the error is ErrClosed or the error that Write returns.
func (db *DB) Persist(ctx context.Context) (applied uint64, err error) {
	if err := db.Flush(ctx); err != nil {
		return 0, err
	}
	for {
		if err := db.awaitCopy(ctx); err != nil {
			return 0, err
		}
		copyBegan := false
		err := db.do(ctx, func() error {
			// A copy may have begun while the request was queued.
			// A failed checkpoint is repeated all the same, as DB.turn does.
			if db.checkpoints.retry.err == nil && db.beingCopied() {
				copyBegan = true
				return nil
			}
			return db.eraseAndCheckpoint()
		})
		if err != nil || !copyBegan {
			return db.Stats().DurableIndex, err
		}
	}
}

// fullModeRetry is the interval at which the writer tries to return to light mode.
const fullModeRetry = time.Second

// checkpointer decides when the -wal file is copied into the database file, and does so. Only the writer goroutine uses
// it.
type checkpointer struct {
	db *DB

	light       bool      // the mode, see above
	at          int64     // size of the -wal file at which a checkpoint is due
	last        time.Time // beginning of the last one
	freePages   int64     // of the database at the last one
	putOffUntil time.Time // no checkpoint is due before
	retry       retry
	holder      walHolder
	warnAt      int64 // size of the -wal file at which the log names its readers
}

// hurry makes a checkpoint due, whatever the size of the -wal file.
func (c *checkpointer) hurry() { c.at = 0 }

// next returns the time at which the next checkpoint of a -wal file that is not empty is due.
func (c *checkpointer) next() time.Time {
	due := c.last.Add(c.interval())
	if due.Before(c.putOffUntil) || c.db.walBytes >= c.at {
		return c.putOffUntil
	}
	return due
}

// interval is the longest time between checkpoints in the current mode. It is shorter on a full disk, where a
// checkpoint may free the space of the -wal file.
func (c *checkpointer) interval() time.Duration {
	full := sqliteCode(c.db.rowRetry.err) == sqlite3.SQLITE_FULL || sqliteCode(c.db.deleteRetry.err) == sqlite3.SQLITE_FULL
	if c.light && !full {
		return c.db.opts.CheckpointEvery
	}
	return min(fullModeRetry, c.db.opts.CheckpointEvery)
}

func (c *checkpointer) due(now time.Time) bool {
	due := c.db.walBytes > 0 && !now.Before(c.putOffUntil) &&
		(c.db.walBytes >= c.at || now.Sub(c.last) >= c.interval())
	if due && c.db.beingCopied() {
		c.putOffUntil = now.Add(putOff)
		c.countReaders()
		return false
	}
	return due
}

// countReaders keeps Stats.WALReaders current while checkpoints are put off: a program that reads the database has its
// files open, and so counts as one that copies them.
func (c *checkpointer) countReaders() {
	readers, err := c.watchReaders(c.db.walBytes)
	if err != nil {
		return // the next checkpoint reports it
	}
	c.db.mu.Lock()
	defer c.db.mu.Unlock()
	c.db.stats.WALReaders = readers
}

// run copies the -wal file into the database file as far as readers
// allow. When it returns nil, everything committed is durable. Writer only.
func (c *checkpointer) run() error {
	c.last = c.db.opts.Clock.Now()
	if err := c.holder.release(); err != nil {
		return checked(c.db.opts.Path, "checkpoint", err)
	}
	c.db.endCopies()
	c.db.copies.beginCheckpoint()
	var err error
	if c.light && c.db.walIsKept(c.db.walBytes) {
		err = c.leaveLight()
	}
	switch {
	case err != nil:
	case c.light:
		err = c.runLight()
	default:
		err = c.runFull()
	}
	if err != nil {
		return checked(c.db.opts.Path, "checkpoint", err)
	}
	if err := c.db.guard.hold(); err != nil {
		return fileError(c.db.opts.Path, "lock", err)
	}
	wal, err := fileSize(c.db.opts.Path + "-wal")
	if err != nil {
		return err
	}
	readers, err := c.watchReaders(wal)
	if err != nil {
		return fileError(c.db.opts.Path, "look for readers", err)
	}
	c.db.copies.endCheckpoint(wal)
	c.db.walBytes, c.at = wal, wal+c.db.opts.CheckpointBytes
	c.freePages = c.db.freePages
	c.db.mu.Lock()
	defer c.db.mu.Unlock()
	if c.db.walIsKept(c.db.stats.WALBytes) {
		c.db.lastKept = c.db.opts.Clock.Now()
	}
	c.db.stats.DurableIndex = c.db.stats.CommittedIndex
	c.db.stats.WALBytes, c.db.stats.WALReaders = wal, readers
	c.db.stats.Checkpoints++
	return nil
}

func (c *checkpointer) runLight() error {
	wal, err := c.db.readWAL()
	if err == nil && len(wal.pages) == 0 {
		if size, err := fileSize(c.db.opts.Path + "-wal"); err != nil || size == 0 {
			return err
		}
		return c.finishLight() // rolled-back transactions have left pages
	}
	if err == nil {
		err = c.db.undo.save(c.db.file, c.db.pageSize, wal)
	}
	if err != nil {
		c.db.opts.Logger.Warn("cannot save pages to the undo file before a checkpoint, so the -wal file is synced instead",
			zap.String("path", c.db.opts.Path), zap.Error(err))
		if err := c.leaveLight(); err != nil {
			return err
		}
		return c.runFull()
	}
	c.db.opts.afterStep(stepSaved)
	holdErr := c.holder.hold(c.db.opts)
	complete, err := c.copyWAL("PASSIVE")
	if err == nil {
		err = c.db.writeBack(wal)
	}
	if err == nil {
		err = c.syncFile()
	}
	if errors.Is(err, errUnsynced) {
		return err
	}
	if err = errors.Join(err, holdErr); err != nil || !complete || c.db.beingCopied() {
		return errors.Join(err, c.leaveLight()) // the next checkpoint releases the -wal file
	}
	return errors.Join(c.holder.release(), c.finishLight())
}

// finishLight finishes a light checkpoint once the database file is complete and synced.
func (c *checkpointer) finishLight() error {
	emptied, err := c.emptyWAL()
	if errors.Is(err, errUnsynced) {
		return err
	}
	if err != nil || !emptied {
		return errors.Join(err, c.leaveLight())
	}
	return c.clearUndo()
}

// leaveLight changes to full mode. The database file may be partly written, the -wal file is complete.
func (c *checkpointer) leaveLight() error {
	if err := c.insist(func() error { return c.db.w.Exec(fullSync) }); err != nil {
		return err
	}
	c.light = false
	if err := c.syncWAL(); err != nil {
		return err
	}
	return c.clearUndo()
}

// runFull relies on SQLite's own syncs and tries to change to light mode.
func (c *checkpointer) runFull() error {
	if err := c.syncWAL(); err != nil { // SQLite only does this if it finds pages to copy
		return err
	}
	_ = c.holder.hold(c.db.opts) // after an error, only a copy of the files that begins now may be unusable
	complete, err := c.copyWAL("PASSIVE")
	if err != nil {
		return err
	}
	if err := c.syncFile(); err != nil {
		return err
	}
	if err := c.clearUndo(); err != nil || !complete || c.db.beingCopied() {
		return err // the next checkpoint releases the -wal file
	}
	if err := c.holder.release(); err != nil {
		return err
	}
	if emptied, err := c.emptyWAL(); err != nil || !emptied {
		return err
	}
	if err := c.db.w.Exec(lightSync); err != nil {
		return err
	}
	c.light = true
	return nil
}

// copyWAL has SQLite checkpoint, and reports whether nothing was left to do.
func (c *checkpointer) copyWAL(how string) (complete bool, err error) {
	err = c.db.w.Each("PRAGMA wal_checkpoint("+how+")", func(r *sqlite.Row) error {
		complete = r.Int(0) == 0 && r.Int(1) == r.Int(2)
		return nil
	})
	_ = c.db.guard.hold() // checkpoint returns the error
	c.db.reserved = 0     // SQLite may have cut off what was reserved
	if complete || err != nil {
		c.db.erasure.frames = 0 // SQLite may begin the -wal file anew
	}
	c.db.opts.afterStep(stepCopied)
	return complete, err
}

// emptyWAL truncates the -wal file durably. This fails while the file is being read. Quick readers of this process are
// held back for a moment; a View, a Copy and other processes can't be.
func (c *checkpointer) emptyWAL() (emptied bool, err error) {
	alone, err := c.db.readers.exclusively(c.db.opts.Clock.After(gateWait), func() (err error) {
		emptied, err = c.copyWAL("TRUNCATE")
		return err
	})
	if err != nil || !alone || !emptied {
		return false, err
	}
	c.db.opts.afterStep(stepEmptied)
	return true, c.syncWAL()
}

// syncFile makes the database file durable.
func (c *checkpointer) syncFile() error {
	if err := c.db.file.Sync(); err != nil {
		return unsynced(err)
	}
	c.db.opts.afterStep(stepSynced)
	return nil
}

// syncWAL makes the -wal file and its directory entry durable.
func (c *checkpointer) syncWAL() error {
	var f *os.File
	err := c.insist(func() (err error) {
		if f, err = os.Open(c.db.opts.Path + "-wal"); errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil || f == nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close(), syncDir(filepath.Dir(c.db.opts.Path))); err != nil {
		return unsynced(err)
	}
	c.db.opts.afterStep(stepSealed)
	return nil
}

// clearUndo may only be called when the database file or the -wal file is complete on disk.
func (c *checkpointer) clearUndo() error {
	if !c.db.undo.valid {
		return nil
	}
	if err := c.insist(c.db.undo.clear); err != nil {
		return err
	}
	c.db.opts.afterStep(stepCleared)
	return nil
}

// insist repeats a step of a checkpoint until it succeeds, because nothing may be committed before. If it fails for too
// long, the writer ends.
func (c *checkpointer) insist(step func() error) error {
	var r retry
	for {
		err := step()
		if err == nil {
			return nil
		}
		now := c.db.opts.Clock.Now()
		if r.failed(err, now); r.hopeless(now) {
			return unsynced(err)
		}
		<-c.db.opts.Clock.After(r.delay)
	}
}
