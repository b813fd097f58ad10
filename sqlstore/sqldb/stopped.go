// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// IsWhole says whether the file at path alone is the database, so that Inspect and ScanFile can read it. It is not
// after a crash, and it may not be in a copy of the files. path must not be a link.
func IsWhole(path string) (bool, error) {
	wal, walErr := fileSize(path + "-wal")
	undo, undoErr := fileSize(undoPath(path))
	return wal == 0 && undo == 0 && inPlace(path), errors.Join(walErr, undoErr)
}

// CopyStopped copies the database at path, which no node has open, to o.Path, and recovers and upgrades the copy as
// Open does. The copy is whole. The original is only read. path must not be a link. Errors: Open's, and those of
// copying.
func CopyStopped(ctx context.Context, path string, o Options) error {
	if err := CopyFiles(ctx, path, o.Path); err != nil {
		return err
	}
	if inPlace(path) { // the files are of one point in time, and need no complete check
		if err := notePlace(o.Path); err != nil {
			return err
		}
	}
	db, err := Open(ctx, o)
	if err != nil {
		return err
	}
	if err := db.Close(ctx); err != nil {
		return err
	}
	if wal, err := fileSize(o.Path + "-wal"); err != nil || wal == 0 {
		return err
	}
	return fileError(o.Path, "recover", syscall.ENOSPC) // only a full disk keeps the -wal file
}

// CopyFiles copies a database file, with the files that its recovery needs, to a path at which there is none. path must
// not be a link.
func CopyFiles(ctx context.Context, path, to string) error {
	// The database comes last: another program that has it open may merge and remove the -wal file when it ends.
	for _, beside := range [][2]string{{undoPath(path), undoPath(to)}, {path + "-wal", to + "-wal"}} {
		if err := CopyFile(ctx, beside[0], beside[1]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return CopyFile(ctx, path, to)
}

// copyStep is how much is copied between two looks at the context.
const copyStep = 64 << 20

// CopyFile copies a file to a new one. It follows no link, and does not sync.
func CopyFile(ctx context.Context, path, to string) (err error) {
	from, err := openNoLink(path, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	f, err := openNoLink(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for ctx.Err() == nil {
		if _, err := io.CopyN(f, from, copyStep); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// NewestRow returns the last row up to a revision. Its Seq is 0 if there is none. Like Inspect, it reads the database
// file alone. Errors are Inspect's.
func NewestRow(ctx context.Context, path string, revision int64) (row Row, err error) {
	err = examine(ctx, path, func(c *sqlite.Conn) (err error) {
		row, err = newestRow(c, revision)
		return err
	})
	return row, err
}

// NewestRecoveredRow is NewestRow after Recover, which may have left rows in the -wal file.
func NewestRecoveredRow(path string, revision int64) (Row, error) {
	c, err := openConn(path, modeUse, "busy_timeout=5000")
	if err != nil {
		return Row{}, checked(path, "open", err)
	}
	defer c.Close()
	row, err := newestRow(c, revision)
	return row, checked(path, "read", err)
}

func newestRow(c *sqlite.Conn, revision int64) (row Row, err error) {
	l, err := layoutOf(c)
	if err != nil {
		return row, err
	}
	err = c.Each("SELECT "+l.rows+" WHERE revision <= ? ORDER BY seq DESC LIMIT 1", func(r *sqlite.Row) error {
		found, err := newReader(c).rowOf(r)
		row = found.Clone()
		return err
	}, revision)
	return row, err
}
