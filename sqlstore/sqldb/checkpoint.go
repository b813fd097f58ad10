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
//  3. syncs the database file,
//  4. truncates the -wal file to no bytes, and syncs it,
//  5. clears the undo file and syncs it.
//
// The kernel is never asked to write the pages of the -wal file. They are usually gone before it would write them on
// its own.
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
	if err := db.awaitCopy(ctx); err != nil {
		return 0, err
	}
	err = db.do(ctx, db.eraseAndCheckpoint)
	return db.Stats().DurableIndex, err
}

// fullModeRetry is the interval at which the writer tries to return to light mode.
const fullModeRetry = time.Second

// checkpointEvery is the longest time between checkpoints in the current mode. It is shorter on a full disk, where a
// checkpoint may free the space of the -wal file.
func (db *DB) checkpointEvery() time.Duration {
	full := sqliteCode(db.rowRetry.err) == sqlite3.SQLITE_FULL || sqliteCode(db.deleteRetry.err) == sqlite3.SQLITE_FULL
	if db.light && !full {
		return db.opts.CheckpointEvery
	}
	return min(fullModeRetry, db.opts.CheckpointEvery)
}

func (db *DB) checkpointDue(now time.Time) bool {
	due := db.walBytes > 0 && !now.Before(db.putOffUntil) &&
		(db.walBytes >= db.checkpointAt || now.Sub(db.lastCheckpoint) >= db.checkpointEvery())
	if due && db.beingCopied() {
		db.putOffUntil = now.Add(putOff)
		return false
	}
	return due
}

// checkpoint copies the -wal file into the database file as far as readers
// allow. When it returns nil, everything committed is durable. Writer only.
func (db *DB) checkpoint() error {
	db.lastCheckpoint = db.opts.Clock.Now()
	if err := db.walHolder.release(); err != nil {
		return checked(db.opts.Path, "checkpoint", err)
	}
	db.endCopies()
	db.copies.beginCheckpoint()
	var err error
	if db.light && db.walIsKept(db.walBytes) {
		err = db.leaveLight()
	}
	switch {
	case err != nil:
	case db.light:
		err = db.checkpointLight()
	default:
		err = db.checkpointFull()
	}
	if err != nil {
		return checked(db.opts.Path, "checkpoint", err)
	}
	if err := db.guard.hold(); err != nil {
		return fileError(db.opts.Path, "lock", err)
	}
	wal, err := fileSize(db.opts.Path + "-wal")
	if err != nil {
		return err
	}
	readers, err := db.watchReaders(wal)
	if err != nil {
		return fileError(db.opts.Path, "look for readers", err)
	}
	db.copies.endCheckpoint(wal)
	db.walBytes, db.checkpointAt = wal, wal+db.opts.CheckpointBytes
	db.mu.Lock()
	defer db.mu.Unlock()
	db.stats.DurableIndex = db.stats.CommittedIndex
	db.stats.WALBytes, db.stats.WALReaders = wal, readers
	db.stats.Checkpoints++
	return nil
}

func (db *DB) checkpointLight() error {
	wal, err := db.readWAL()
	if err == nil && len(wal.pages) == 0 {
		if size, err := fileSize(db.opts.Path + "-wal"); err != nil || size == 0 {
			return err
		}
		return db.finishLight() // rolled-back transactions have left pages
	}
	if err == nil {
		err = db.undo.save(db.file, db.pageSize, wal)
	}
	if err != nil {
		db.opts.Logger.Warn("could not save pages before a checkpoint; the -wal file is synced instead",
			zap.String("path", db.opts.Path), zap.Error(err))
		if err := db.leaveLight(); err != nil {
			return err
		}
		return db.checkpointFull()
	}
	db.opts.afterStep(stepSaved)
	holdErr := db.walHolder.hold(db.opts)
	complete, err := db.copyWAL("PASSIVE")
	if err == nil {
		err = db.syncFile()
	}
	if errors.Is(err, errUnsynced) {
		return err
	}
	if err = errors.Join(err, holdErr); err != nil || !complete || db.beingCopied() {
		return errors.Join(err, db.leaveLight()) // the next checkpoint releases the -wal file
	}
	return errors.Join(db.walHolder.release(), db.finishLight())
}

// finishLight finishes a light checkpoint once the database file is complete and synced.
func (db *DB) finishLight() error {
	emptied, err := db.emptyWAL()
	if errors.Is(err, errUnsynced) {
		return err
	}
	if err != nil || !emptied {
		return errors.Join(err, db.leaveLight())
	}
	return db.clearUndo()
}

// leaveLight changes to full mode. The database file may be partly written, the -wal file is complete.
func (db *DB) leaveLight() error {
	if err := db.insist(func() error { return db.w.Exec(fullSync) }); err != nil {
		return err
	}
	db.light = false
	if err := db.syncWAL(); err != nil {
		return err
	}
	return db.clearUndo()
}

// checkpointFull relies on SQLite's own syncs and tries to change to light mode.
func (db *DB) checkpointFull() error {
	if err := db.syncWAL(); err != nil { // SQLite only does this if it finds pages to copy
		return err
	}
	_ = db.walHolder.hold(db.opts) // after an error, only a copy of the files that begins now may be unusable
	complete, err := db.copyWAL("PASSIVE")
	if err != nil {
		return err
	}
	if err := db.syncFile(); err != nil {
		return err
	}
	if err := db.clearUndo(); err != nil || !complete || db.beingCopied() {
		return err // the next checkpoint releases the -wal file
	}
	if err := db.walHolder.release(); err != nil {
		return err
	}
	if emptied, err := db.emptyWAL(); err != nil || !emptied {
		return err
	}
	if err := db.w.Exec(lightSync); err != nil {
		return err
	}
	db.light = true
	return nil
}

// copyWAL has SQLite checkpoint, and reports whether nothing was left to do.
func (db *DB) copyWAL(how string) (complete bool, err error) {
	err = db.w.Each("PRAGMA wal_checkpoint("+how+")", func(r *sqlite.Row) error {
		complete = r.Int(0) == 0 && r.Int(1) == r.Int(2)
		return nil
	})
	_ = db.guard.hold() // checkpoint returns the error
	db.reserved = 0     // SQLite may have cut off what was reserved
	if complete || err != nil {
		db.erasure.frames = 0 // SQLite may begin the -wal file anew
	}
	db.opts.afterStep(stepCopied)
	return complete, err
}

// emptyWAL truncates the -wal file durably. This fails while the file is being read. Quick readers of this process are
// held back for a moment; a View, a Copy and other processes can't be.
func (db *DB) emptyWAL() (emptied bool, err error) {
	alone, err := db.readers.exclusively(db.opts.Clock.After(gateWait), func() (err error) {
		emptied, err = db.copyWAL("TRUNCATE")
		return err
	})
	if err != nil || !alone || !emptied {
		return false, err
	}
	db.opts.afterStep(stepEmptied)
	return true, db.syncWAL()
}

// syncFile makes the database file durable.
func (db *DB) syncFile() error {
	if err := db.file.Sync(); err != nil {
		return unsynced(err)
	}
	db.opts.afterStep(stepSynced)
	return nil
}

// syncWAL makes the -wal file and its directory entry durable.
func (db *DB) syncWAL() error {
	var f *os.File
	err := db.insist(func() (err error) {
		if f, err = os.Open(db.opts.Path + "-wal"); errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil || f == nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close(), syncDir(filepath.Dir(db.opts.Path))); err != nil {
		return unsynced(err)
	}
	db.opts.afterStep(stepSealed)
	return nil
}

// clearUndo may only be called when the database file or the -wal file is complete on disk.
func (db *DB) clearUndo() error {
	if !db.undo.valid {
		return nil
	}
	if err := db.insist(db.undo.clear); err != nil {
		return err
	}
	db.opts.afterStep(stepCleared)
	return nil
}

// insist repeats a step of a checkpoint until it succeeds, because nothing may be committed before. If it fails for too
// long, the writer ends.
func (db *DB) insist(step func() error) error {
	var r retry
	for {
		err := step()
		if err == nil {
			return nil
		}
		now := db.opts.Clock.Now()
		if r.failed(err, now); r.hopeless(now) {
			return unsynced(err)
		}
		<-db.opts.Clock.After(r.delay)
	}
}

// closeWriter leaves a complete database file, and no -wal file unless another process has the database open. If the
// writer has ended because of an error, the files that recovery needs are left.
func (db *DB) closeWriter() error {
	err := db.fatal // the writer has returned, so the field no longer changes
	if err == nil {
		err = db.finishSweep()
	}
	if err == nil {
		err = db.eraseAndCheckpoint()
	}
	db.walHolder.close()
	if !isSyncFailure(err) {
		// SQLite checkpoints once more as it closes.
		syncErr := db.w.Exec(fullSync)
		if err = errors.Join(err, syncErr); syncErr == nil {
			db.w.Close()
			return errors.Join(err, db.recovered.close())
		}
	}
	return errors.Join(err, db.closeAsIs(), db.recovered.close())
}

// closeAsIs closes the writer's connection and leaves the files as they are. When its last connection closes, SQLite
// copies the -wal file and removes it. After a failed sync it would rely on a kernel that has dropped the data that it
// could not write. The last connection is therefore one that can't write. If it can't be opened, the writer's
// connection stays open.
func (db *DB) closeAsIs() error {
	db.walHolder.close()
	last, err := openConn(db.opts.Path, modeRead, "busy_timeout=5000")
	if err != nil {
		return checked(db.opts.Path, "left open", err)
	}
	defer last.Close()
	// SQLite counts the connection only after its first read.
	if _, err := last.Int("SELECT count(*) FROM setting"); err != nil {
		return checked(db.opts.Path, "left open", err)
	}
	db.w.Close()
	return nil
}
