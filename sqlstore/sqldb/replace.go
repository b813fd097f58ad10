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

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// Inspect returns the content, without the rows, of the file of a Copy or of a cleanly closed database. It changes
// nothing and creates no files. Errors are Open's, and fs.ErrNotExist.
func Inspect(ctx context.Context, path string) (State, error) {
	state := State{Settings: map[string]Setting{}}
	err := examine(ctx, path, func(c *sqlite.Conn) error { return loadState(c, &state) })
	return state, err
}

// LastWrite is Inspect for the time of the last write, in milliseconds since 1970. It is 0 if that write has none.
func LastWrite(ctx context.Context, path string) (time int64, err error) {
	err = examine(ctx, path, func(c *sqlite.Conn) error {
		version, err := c.Int("PRAGMA user_version")
		if err != nil || version < 3 { // its rows have no times
			return err
		}
		table := "stored"
		if version < 4 {
			table = "history"
		}
		time, err = c.Int("SELECT coalesce((SELECT abs(time) FROM " + table + " ORDER BY seq DESC LIMIT 1), 0)")
		return err
	})
	return time, err
}

// ScanFile passes the rows of the file of a Copy to fn, as View.Scan does. It changes nothing and creates no files.
// Errors are Inspect's, and those of ctx and fn.
func ScanFile(ctx context.Context, path string, fn func(r Row) error) error {
	return examine(ctx, path, func(c *sqlite.Conn) error { return (&View{c: c, path: path}).Scan(ctx, fn) })
}

// Recover recovers the database as Open does and returns its content without the rows. The database must not be open in
// this process. Errors are Open's, and fs.ErrNotExist.
//
// If the disk is full, or another process reads the database, the newest content may stay in the -wal file. Inspect,
// which reads the database file alone, then finds an old state or ErrCorrupt.
func Recover(ctx context.Context, options Options) (state State, err error) {
	path := options.Path
	if _, err := os.Stat(path); err != nil {
		return state, fileError(path, "open", err)
	}
	if !inPlace(path) {
		// SQLite would merge the files of a copy, even if they do not belong together.
		db, err := Open(ctx, options)
		if err != nil {
			return state, err
		}
		if err := db.Abandon(); err != nil {
			return state, err
		}
	}
	options.setDefaults()
	r, err := recoverFile(options)
	if err != nil {
		return state, checked(path, "recover", err)
	}
	defer func() { err = errors.Join(err, r.close()) }()
	if err := checkHeader(r.file, path); err != nil {
		return state, err
	}
	c, err := openConn(path, modeUse, "busy_timeout=5000")
	if err != nil {
		return state, checked(path, "open", err)
	}
	defer c.Close()
	state.Settings = map[string]Setting{}
	return state, checked(path, "open", loadState(c, &state))
}

// examine opens a file that no process changes, and passes it to fn.
func examine(ctx context.Context, path string, fn func(c *sqlite.Conn) error) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return fileError(path, "open", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := checkHeader(f, path); err != nil {
		return err
	}
	c, err := openConn(path, modeImmutable)
	if err != nil {
		return checked(path, "open", err)
	}
	defer c.Close()
	if err := checkSize(c, path); err != nil {
		return err
	}
	return checked(path, "verify", fn(c))
}

// checkSize compares the file's size with the size in its header.
func checkSize(c *sqlite.Conn, path string) error {
	pages, err := c.Int("PRAGMA page_count")
	if err != nil {
		return checked(path, "verify", err)
	}
	size, err := c.Int("PRAGMA page_size")
	if err != nil {
		return checked(path, "verify", err)
	}
	have, err := fileSize(path)
	if err != nil {
		return err
	}
	if have != pages*size {
		return fileError(path, "verify", fmt.Errorf("%w. The file has %d bytes, but should have %d", ErrCorrupt, have, pages*size))
	}
	return nil
}

// replaceStep names what Replace has just done.
type replaceStep string

const (
	replaceSynced  replaceStep = "new file synced"
	replaceCleared replaceStep = "files beside the old database removed"
	replaceRenamed replaceStep = "new file renamed"
)

// Replace replaces the database at path by the file of a Copy, which must be verified. No connection in this process
// may have the database open. If there is no such file, Replace does nothing, so an interrupted call can be repeated
// after any step. The old database must not be opened before the replacement is complete, because its recovery files
// are removed first. Both files must be on the same file system.
func Replace(path, file string) error {
	return replaceWith(path, file, func(replaceStep) error { return nil })
}

// replaceWith is Replace. An error of after ends it as a crash would.
func replaceWith(path, file string, after func(replaceStep) error) error {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fileError(path, "replace", err)
	}
	steps := []struct {
		name replaceStep
		run  func() error
	}{
		{replaceSynced, func() error { return errors.Join(f.Sync(), f.Close(), syncDir(filepath.Dir(file))) }},
		// SQLite would apply an old -wal file to the new database.
		{replaceCleared, func() error { return errors.Join(removeBeside(path), removeFiles(placePath(file))) }},
		{replaceRenamed, func() error { return moveOver(path, file) }},
	}
	for _, s := range steps {
		if err := errors.Join(s.run(), after(s.name)); err != nil {
			return fileError(path, "replace", err)
		}
	}
	_ = notePlace(path) // without it the next Open checks the file again
	return nil
}

// removeBeside durably removes the files that belong to the database at path.
func removeBeside(path string) error {
	if err := removeFiles(path+"-wal", path+"-shm", path+"-journal", undoPath(path)); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

// removeFiles removes those of the files that exist.
func removeFiles(names ...string) error {
	var errs []error
	for _, name := range names {
		if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// moveOver durably renames file to path.
func moveOver(path, file string) error {
	if err := os.Rename(file, path); err != nil {
		return err
	}
	return errors.Join(syncDir(filepath.Dir(path)), syncDir(filepath.Dir(file)))
}
