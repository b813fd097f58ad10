// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
)

// withFileLimit runs fn while the kernel limits the size of this process's files.
func withFileLimit(tb testing.TB, bytes int64, fn func()) {
	tb.Helper()
	signal.Ignore(syscall.SIGXFSZ) // writes beyond the limit then fail with EFBIG
	var before syscall.Rlimit
	must(tb, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before))
	must(tb, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: uint64(bytes), Max: before.Max}))
	defer func() { must(tb, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before)) }()
	fn()
}

// failCommit commits b while the disk lacks space for its last missing bytes, and reports whether the commit failed. It
// succeeds if SQLite writes into the middle of the -wal file.
func failCommit(tb testing.TB, db *DB, b *Batch, missing int64) (failed bool) {
	tb.Helper()
	must(tb, db.do(tb.Context(), func() error {
		withFileLimit(tb, walSizeAfter(tb, db, b)-missing, func() {
			failed = db.transact(func() error { return db.apply([]*queued{{batch: b}}) }) != nil
		})
		return nil
	}))
	return failed
}

// walSizeAfter returns the size of the -wal file after a commit of b. It commits b to a copy of the database.
func walSizeAfter(tb testing.TB, db *DB, b *Batch) int64 {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "keelson.db")
	for _, s := range []string{"", "-wal"} {
		content, err := os.ReadFile(db.opts.Path + s)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		must(tb, err)
		must(tb, os.WriteFile(path+s, content, 0o600))
	}
	c, err := openConn(path, modeUse, writerPragmas(db.opts)...)
	must(tb, err)
	o := Options{Path: path, Clock: db.opts.Clock}
	o.setDefaults()
	sharer := newSharer(c, o)
	sharer.families = families{maps.Clone(db.sharer.families.young), maps.Clone(db.sharer.families.old)}
	trial := &DB{opts: o, w: c, sharer: sharer, copies: newCopies(1), recovered: recovered{guard: &guard{path: path + "-shm"}}}
	must(tb, trial.transact(func() error { return trial.apply([]*queued{{batch: b}}) }))
	c.Close()
	must(tb, trial.guard.close())
	return trial.walBytes
}
