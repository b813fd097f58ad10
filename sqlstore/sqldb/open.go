// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"go.uber.org/zap"
	sqlite3 "modernc.org/sqlite/lib"
)

// Open opens the database, or creates it if there is no file, and starts its writer. Errors wrap ErrNewerSchema,
// ErrForeignFile or ErrCorrupt where they apply; the file is then unchanged.
func Open(ctx context.Context, options Options) (*DB, error) {
	o := options
	o.setDefaults()
	created := false
	if _, err := os.Stat(o.Path); errors.Is(err, fs.ErrNotExist) {
		if err := create(o); err != nil {
			return nil, checked(o.Path, "create", err)
		}
		created = true
	} else if err != nil {
		return nil, fileError(o.Path, "open", err)
	}
	if err := makePrivate(o.Path); err != nil {
		o.Logger.Warn("cannot restrict the permissions of the database files, so other users of this machine may be able to read them",
			zap.String("path", o.Path), zap.Error(err))
	}
	open, moved := openFile, !created && !inPlace(o.Path)
	if moved && !o.CallerVerifies {
		open = openCopy
	}
	db, err := open(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := notePlace(o.Path); err != nil {
		o.Logger.Warn("cannot record that the database is in its original location, so the next start will check the database completely",
			zap.String("path", o.Path), zap.Error(err))
	}
	db.created = created
	// After an interrupted checkpoint, and in a copy, free pages may have rows of a later state.
	if db.sum.erased = db.sum.erased || created; !db.sum.erased || moved || db.undo.restored {
		db.sweepAll()
	}
	db.openReaders(ctx)
	go db.write()
	return db, nil
}

// openFile recovers the database from an interrupted checkpoint and opens it.
func openFile(ctx context.Context, o Options) (*DB, error) {
	r, err := recoverFile(o)
	if err != nil {
		return nil, checked(o.Path, "recover", err)
	}
	db, err := openRecovered(ctx, o, r)
	if err != nil {
		return nil, errors.Join(err, r.close())
	}
	return db, nil
}

// openRecovered opens the writer's connection and checks the database.
func openRecovered(ctx context.Context, o Options, r recovered) (*DB, error) {
	if err := checkHeader(r.file, o.Path); err != nil {
		return nil, err
	}
	preload(ctx, r.file, o.PreloadBytes)
	w, err := openConn(o.Path, modeUse, writerPragmas(o)...)
	if err != nil {
		return nil, checked(o.Path, "open", err)
	}
	db := newDB(o, r, w)
	if err := db.prepareToServe(ctx); isSyncFailure(err) || err != nil && o.copied {
		return nil, errors.Join(err, db.closeAsIs())
	} else if err != nil {
		w.Close()
		return nil, err
	}
	return db, nil
}

// prepareToServe checks the database as SQLite sees it, including the -wal file, and copies the -wal file into the
// database file.
func (db *DB) prepareToServe(ctx context.Context) error {
	version, err := db.w.Int("PRAGMA user_version")
	if err != nil {
		return checked(db.opts.Path, "open", err)
	}
	if err := checkVersion(db.opts.Path, version); err != nil {
		return err
	}
	if db.opts.copied && version > 0 {
		if err := checkContent(ctx, db.w, modeUse, db.opts); err != nil {
			return checked(db.opts.Path, "check", err)
		}
	}
	if err := db.forgetCheckpoint(); err != nil {
		return checked(db.opts.Path, "recover", err)
	}
	if version < SchemaVersion {
		if err := db.w.Script(upgradeScript(version)); err != nil {
			if sqliteCode(err) == sqlite3.SQLITE_ERROR {
				err = fmt.Errorf("%w. If another program has added a table or view of this name, drop or rename it with sqlite3", err)
			}
			return checked(db.opts.Path, "upgrade the schema", err)
		}
	}
	if err := updateObjects(db.w); err != nil && !isTransient(err) {
		return checked(db.opts.Path, "update a view", err)
	}
	if db.pageSize, err = db.w.Int("PRAGMA page_size"); err != nil {
		return checked(db.opts.Path, "open", err)
	}
	state := State{Settings: map[string]Setting{}}
	if err := loadState(db.w, &state); err != nil {
		return checked(db.opts.Path, "open", err)
	}
	if err := db.startSum(ctx, &state); err != nil {
		return checked(db.opts.Path, "sum up", err)
	}
	if err := db.acceptForeignWrite(ctx, &state); err != nil {
		return checked(db.opts.Path, "open", err)
	}
	db.stats.CommittedIndex, db.stats.CommittedSeq = state.AppliedIndex, state.NextSeq-1
	if err := db.checkpoints.run(); err != nil && !isTransient(err) { // the store can serve reads on a full disk
		return err
	}
	pages, free, err := db.countPages()
	if err != nil {
		return checked(db.opts.Path, "open", err)
	}
	// A page for each table, one for the list of tables, and one for auto_vacuum.
	empty, err := db.w.Int("SELECT count(*) + 2 FROM sqlite_schema WHERE rootpage > 0")
	if err != nil {
		return checked(db.opts.Path, "open", err)
	}
	db.stats.EmptyBytes = empty * db.pageSize
	db.setSizes(pages, free)
	db.changes, db.changesKnown = db.guard.changes()
	// From now on the writer waits for foreign locks itself, by its own clock.
	return db.w.Exec("PRAGMA busy_timeout=0")
}

// create creates the file under another name, syncs it, and then renames it. Other processes therefore only see a
// complete file.
func create(o Options) error {
	tmp := o.Path + ".new"
	if err := removeFiles(tmp, tmp+"-wal", tmp+"-shm", tmp+"-journal",
		o.Path+"-wal", o.Path+"-shm", o.Path+"-journal", undoPath(o.Path), placePath(o.Path)); err != nil {
		return err
	}
	// SQLite would make the file readable for every user. It gives the files beside it the same mode.
	f, err := os.OpenFile(tmp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, privateMode)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	c, err := openConn(tmp, modeCreate,
		"synchronous=FULL",
		fmt.Sprintf("page_size=%d", o.PageSize),
		"auto_vacuum=INCREMENTAL", // takes effect only before the first table
		fmt.Sprintf("application_id=%d", ApplicationID))
	if err != nil {
		return err
	}
	err = c.Script(upgradeScript(0))
	if err == nil {
		err = updateObjects(c)
	}
	if err == nil {
		err = c.Exec("PRAGMA journal_mode=WAL")
	}
	c.Close()
	if err != nil {
		return err
	}
	if err := os.Rename(tmp, o.Path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(o.Path))
}

// privateMode is the mode of all files, since they hold secrets and the hashes of passwords.
const privateMode fs.FileMode = 0o600

// makePrivate sets the mode of existing files of a database, which an earlier version or a copy may have created.
func makePrivate(path string) error {
	var errs []error
	for _, name := range []string{path, path + "-wal", path + "-shm", undoPath(path)} {
		f, err := openNoLink(name, os.O_RDONLY)
		if err == nil {
			err = errors.Join(f.Chmod(privateMode), f.Close())
		}
		if !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// openNoLink opens a file of a database. It refuses symbolic links: if root opens the database of another user, this
// user may have linked the name to any file of root's.
func openNoLink(path string, flag int) (*os.File, error) {
	return os.OpenFile(path, flag|syscall.O_NOFOLLOW, privateMode)
}

func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// writerPragmas are the settings of the writer's connection.
func writerPragmas(o Options) []string {
	return []string{
		"busy_timeout=5000", // another process may be recovering the file
		"journal_mode=WAL",
		"synchronous=NORMAL",
		"wal_autocheckpoint=0",
		"secure_delete=FAST", // see erase.go
		fmt.Sprintf("cache_size=-%d", o.cacheBytes>>10),
	}
}

// readerPragmas are the settings of the readers' connections.
func readerPragmas(o Options) []string {
	return []string{
		"busy_timeout=5000",
		"query_only=1",
		fmt.Sprintf("cache_size=-%d", o.cacheBytes>>10),
	}
}
