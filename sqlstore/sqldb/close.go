// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
)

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
	db.checkpoints.holder.close()
	if !isSyncFailure(err) {
		// SQLite checkpoints once more as it closes.
		syncErr := db.w.Exec(fullSync)
		err = errors.Join(err, syncErr)
		if syncErr == nil {
			db.w.Close()
			return errors.Join(err, db.close())
		}
	}
	return errors.Join(err, db.closeAsIs(), db.close())
}

// closeAsIs closes the writer's connection and leaves the files as they are. When its last connection closes, SQLite
// copies the -wal file and removes it. After a failed sync it would rely on a kernel that has dropped the data that it
// could not write. The last connection is therefore one that can't write. If it can't be opened, the writer's
// connection stays open.
func (db *DB) closeAsIs() error {
	db.checkpoints.holder.close()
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

// Close commits the backlog, copies the -wal file into the database file, removes it, and closes the database. If ctx
// ends first, the backlog is dropped, the files are left as after a crash, and ctx's error is returned. A database that
// Open created and that is still empty is removed, so that a refused start leaves no file.
func (db *DB) Close(ctx context.Context) error {
	db.mu.Lock()
	again := db.closing
	db.closing = true
	db.room.Broadcast()
	db.mu.Unlock()
	if again {
		<-db.done
		return ErrClosed
	}
	flushErr := db.Flush(ctx)
	db.mu.Lock()
	db.stopping = true
	db.wake()
	db.mu.Unlock()
	<-db.done
	db.closeReaders()
	err := errors.Join(flushErr, db.closeWriter())
	if err == nil && db.created && db.Stats().Commits == 0 {
		return removeFiles(db.opts.Path, placePath(db.opts.Path))
	}
	if err == nil && inPlace(db.opts.Path) {
		_ = notePlace(db.opts.Path) // a copy from before may come back over these files; without it they are checked
	}
	return err
}

// Abandon closes the database as it is. The backlog is dropped, its waiters get ErrClosed, and the -wal file is not
// copied. Abandon waits for the current operation of the writer and of each reader, but not for a disk that refuses
// writes. The files are left as after a crash.
func (db *DB) Abandon() error {
	db.mu.Lock()
	again := db.closing
	db.closing = true
	db.stopping = true
	db.room.Broadcast()
	db.wake()
	db.mu.Unlock()
	<-db.done
	if again {
		return ErrClosed
	}
	db.closeReaders()
	return errors.Join(db.closeAsIs(), db.close())
}

// closeReaders closes all connections except for the writer's. It waits for running reads.
func (db *DB) closeReaders() {
	db.copies.close()
	db.views.close()
	db.readers.close()
}
