// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	sqlite3 "modernc.org/sqlite/lib"
)

// smallDisk mounts a file system of the given size.
func smallDisk(t *testing.T, options string) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
		t.Skipf("can't mount a small file system (it takes root): %v", err)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(dir, 0)) })
	return dir
}

// TestFullDisk fills the disk under load. No queued batch may be lost, reads must continue, and the writer must recover
// when there is space again.
func TestFullDisk(t *testing.T) {
	dir := smallDisk(t, "size=16m")
	var log errorLog
	o := testOptions(t)
	o.Path, o.CheckpointBytes, o.OnError = filepath.Join(dir, "keelson.db"), 1<<20, log.add
	db := open(t, o)
	next := int64(1)
	write := func() {
		must(t, db.Write(batchOf(next, 100)))
		next += 100
	}
	for range 10 {
		write()
	}
	must(t, db.Flush(t.Context()))
	ballast := filepath.Join(dir, "ballast")
	must(t, os.WriteFile(ballast, make([]byte, 13<<20), 0o600))
	for db.Stats().Err == nil {
		write()
		if next > 20_000 {
			t.Fatal("the disk is never full")
		}
		// Do not queue more than will fit on the disk, however slow the writer is.
		eventually(t, "the rows are committed or refused", func() bool {
			s := db.Stats()
			return s.BacklogRows == 0 || s.Err != nil
		})
	}
	if code := sqliteCode(db.Stats().Err); code != sqlite3.SQLITE_FULL && code != sqlite3.SQLITE_IOERR {
		t.Errorf("the error is %v", db.Stats().Err)
	}
	write()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := db.Flush(ctx); !errors.Is(err, context.DeadlineExceeded) || sqliteCode(err) == 0 {
		t.Errorf("flush on a full disk: %v, want the deadline and SQLite's error", err)
	}
	must(t, db.Read(t.Context(), []int64{1, 2, 999}, func(_ int, r Row) error {
		if !sameRow(r, rowAt(r.Seq)) {
			t.Errorf("row %d is not as it was", r.Seq)
		}
		return nil
	}))
	must(t, os.Remove(ballast))
	must(t, db.Flush(t.Context()))
	eventually(t, "the error goes away", func() bool { return db.Stats().Err == nil })
	durable, err := db.Persist(t.Context())
	if err != nil || durable != uint64(next-1) {
		t.Errorf("durable up to %d, %v; want %d", durable, err, next-1)
	}
	verify(t, db, none)
	must(t, db.Close(t.Context()))
	log.alternates(t)
	verify(t, open(t, o), none)
}

// TestFullDiskAfterCopy fills the disk with new rows, while a copy keeps the -wal file. After the copy, the file must
// be emptied, although the database has to grow for that.
func TestFullDiskAfterCopy(t *testing.T) {
	o := testOptions(t)
	o.Path, o.CheckpointBytes = filepath.Join(smallDisk(t, "size=8m"), "keelson.db"), 100_000
	db := open(t, o)
	cp, err := db.Copy(t.Context())
	must(t, err)
	defer cp.Close()
	for next := int64(1); db.Stats().Err == nil; next += 10 {
		must(t, db.Write(batchOf(next, 10)))
		eventually(t, "the rows are committed or refused", func() bool {
			s := db.Stats()
			return s.BacklogRows == 0 || s.Err != nil
		})
	}
	must(t, cp.Close())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, db.Flush(ctx))
}

// TestShortDisk checks that the -wal file is not kept for copies while the disk lacks space, unless it has its usual
// size or another process reads the database.
func TestShortDisk(t *testing.T) {
	o := testOptions(t)
	o.CheckpointBytes = 100_000
	o.DiskShort = func() bool { return true }
	db := open(t, o)
	cp, err := db.Copy(t.Context())
	must(t, err)
	defer cp.Close()
	next := int64(1)
	write := func(n int) error {
		must(t, db.Write(batchOf(next, n)))
		next += int64(n)
		_, err := db.Persist(t.Context())
		must(t, err)
		_, err = io.CopyN(io.Discard, cp, 1)
		return err
	}
	reader := start(t, roleHold, o.Path)
	reader.until(t, "holding")
	must(t, write(10))
	must(t, write(1000))
	must(t, reader.stdin.Close())
	must(t, reader.cmd.Wait())
	eventually(t, "the copy ends", func() bool { return errors.Is(write(1), ErrDiskShort) })
	if wal := db.Stats().WALBytes; wal > 0 {
		t.Errorf("the -wal file has %d bytes after it", wal)
	}
}

// TestDeletionOnShortDisk checks that a deletion does not make the -wal file longer while another process keeps it.
func TestDeletionOnShortDisk(t *testing.T) {
	o := testOptions(t)
	o.CheckpointBytes = 100_000
	o.DiskShort = func() bool { return true }
	db := open(t, o)
	reader := start(t, roleHold, o.Path)
	reader.until(t, "holding")
	const n = 1000
	must(t, db.Write(batchOf(1, n)))
	must(t, db.Flush(t.Context()))
	seqs := make([]int64, n)
	for i := range seqs {
		seqs[i] = int64(i) + 1
	}
	deleted := make(chan error, 1)
	go func() { deleted <- db.Delete(t.Context(), seqs) }()
	eventually(t, "the deletion has begun", func() bool { return db.Stats().PendingDeletes > 0 })
	must(t, db.Write(batchOf(n+1, 10)))
	must(t, db.Flush(t.Context()))
	if s := db.Stats(); s.PendingDeletes != n {
		t.Errorf("%d rows are left to delete", s.PendingDeletes)
	}
	must(t, reader.stdin.Close())
	must(t, reader.cmd.Wait())
	must(t, <-deleted)
}

// TestShortDiskWhileCopied is TestShortDisk for copies of the files.
func TestShortDiskWhileCopied(t *testing.T) {
	o := testOptions(t)
	o.CheckpointBytes = 100_000
	o.BeingCopied = func() bool { return true }
	var short atomic.Bool
	o.DiskShort = short.Load
	db := open(t, o)
	must(t, db.Write(batchOf(1, 1000)))
	must(t, db.Flush(t.Context()))
	if wal := db.Stats().WALBytes; wal == 0 {
		t.Error("the -wal file is not kept")
	}
	short.Store(true)
	eventually(t, "the -wal file is emptied", func() bool { return db.Stats().WALBytes == 0 })
}

// TestFullDiskWhileCopied fills the disk with the -wal file, which is kept for a copy. A checkpoint must empty it.
func TestFullDiskWhileCopied(t *testing.T) {
	o := testOptions(t)
	o.Path = filepath.Join(smallDisk(t, "size=2m"), "keelson.db")
	o.BeingCopied = func() bool { return true }
	db := open(t, o)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i := range uint64(300) { // each rewrites the same page of 16 KiB
		must(t, db.Write(&Batch{AppliedIndex: 1 + i, AppliedTerm: 1}))
		must(t, db.Flush(ctx))
	}
}

// TestFullDiskForSavedPages has space for the new pages of a checkpoint, but not for those that it overwrites.
func TestFullDiskForSavedPages(t *testing.T) {
	o := rareCheckpoints(t)
	dir := smallDisk(t, "size=96m")
	o.Path = filepath.Join(dir, "keelson.db")
	db := open(t, o)
	const rows = 2000 // 5 MB
	next := churn(t, db)
	must(t, db.Write(sameSize(next, rows)))
	must(t, db.Flush(t.Context()))
	var space syscall.Statfs_t
	must(t, syscall.Statfs(dir, &space))
	const left = 8 << 20
	must(t, os.WriteFile(filepath.Join(dir, "ballast"), make([]byte, int64(space.Bavail)*space.Bsize-left), 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if durable, err := db.Persist(ctx); err != nil || durable != uint64(next)+rows-1 {
		t.Errorf("durable up to %d: %v", durable, err)
	}
}
