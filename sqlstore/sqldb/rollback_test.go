// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

// TestCheckpointAfterARollback rolls back a transaction that was larger than SQLite's cache. Its pages remain in the
// -wal file, but no checkpoint copies them. So no checkpoint may save the pages below them, or the whole database.
func TestCheckpointAfterARollback(t *testing.T) {
	o := testOptions(t)
	o.cacheBytes = 64 << 10
	db := open(t, o)
	must(t, db.Write(batchOf(1, 2000)))
	_, err := db.Persist(t.Context())
	must(t, err)
	err = db.do(t.Context(), func() error {
		if !db.checkpoints.light {
			t.Error("not in light mode")
		}
		givenUp := errors.New("given up")
		err := db.transact(func() error {
			return errors.Join(db.w.Exec("UPDATE stored SET lease = lease + 1"), givenUp)
		})
		if !errors.Is(err, givenUp) {
			return err
		}
		return nil
	})
	must(t, err)
	wal := contentOfWAL(t, db)
	if size, err := fileSize(o.Path + "-wal"); err != nil || size == 0 || len(wal.pages) > 0 {
		t.Errorf("%d pages are going to be copied of a -wal file of %d bytes, %v", len(wal.pages), size, err)
	}
	_, err = db.Persist(t.Context())
	must(t, err)
	if size, err := fileSize(undoPath(o.Path)); err != nil || size > 1<<20 {
		t.Errorf("the undo file has %d bytes, %v", size, err)
	}
	must(t, db.Write(batchOf(2001, 100)))
	_, err = db.Persist(t.Context())
	must(t, err)
	must(t, db.Close(t.Context()))
	if got := verify(t, open(t, o), neverDeleted); got != 2100 {
		t.Errorf("applied index %d", got)
	}
}

// contentOfWAL returns the writer's view of the -wal file, from which a checkpoint is planned.
func contentOfWAL(t *testing.T, db *DB) (wal walContent) {
	t.Helper()
	must(t, db.do(t.Context(), func() (err error) {
		wal, err = db.readWAL()
		return err
	}))
	return wal
}

// TestCheckpointAfterAFailedCommit fills the disk before the last frame of a transaction is complete. The -wal file
// then has the size that the database would have had. The next transaction is shorter and makes the database smaller.
// The checkpoint must save the pages that it truncates.
func TestCheckpointAfterAFailedCommit(t *testing.T) {
	o := testOptions(t)
	o.CheckpointBytes, o.CheckpointEvery = 1<<40, time.Hour
	o.vacuumMinBytes = 1 << 40
	d := &disk{tb: t, rng: rand.New(rand.NewPCG(1, 1)), path: o.Path, versions: map[string][][]byte{}}
	var left string
	lose := false
	o.afterStep = func(s step) {
		if !lose {
			return
		}
		d.after(s)
		if s == stepCopied {
			lose = false
			d.synced("") // the database file is on the disk, and nothing of the -wal file
			d.versions["-wal"] = [][]byte{{}}
			left = d.crash(t.TempDir())
		}
	}
	db := open(t, o)
	must(t, db.Write(batchOf(1, 3000)))
	_, err := db.Persist(t.Context())
	must(t, err)
	var seqs []int64
	for seq := int64(1); seq <= 2000; seq++ {
		seqs = append(seqs, seq)
	}
	must(t, db.Delete(t.Context(), seqs))
	_, err = db.Persist(t.Context())
	must(t, err)
	if !failCommit(t, db, batchOf(3001, 1000), 100) {
		t.Error("a transaction was committed that the disk had no room for")
	}
	var pages int64
	must(t, db.do(t.Context(), func() error {
		if !db.checkpoints.light {
			t.Error("not in light mode")
		}
		err := db.transact(func() error { return db.w.Exec("PRAGMA incremental_vacuum(24)") })
		pages = db.pages
		lose = true
		return err
	}))
	if size := contentOfWAL(t, db).size; int64(size) != pages {
		t.Errorf("the checkpoint is expected to leave %d pages of %d", size, pages)
	}
	_, err = db.Persist(t.Context())
	must(t, err)
	after := testOptions(t)
	after.Path = left
	if got := verify(t, open(t, after), func(seq int64) bool { return seq <= 2000 }); got != 3000 {
		t.Errorf("found the state at %d", got)
	}
}

// TestUnusedDatabaseIsRemoved checks that an unused database is removed if and only if Open has created it.
func TestUnusedDatabaseIsRemoved(t *testing.T) {
	o := testOptions(t)
	must(t, open(t, o).Close(t.Context()))
	if _, err := os.Stat(o.Path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a database that nothing was written to is left: %v", err)
	}
	db := open(t, o)
	must(t, db.Write(&Batch{AppliedIndex: 1}))
	must(t, db.Close(t.Context()))
	must(t, open(t, o).Close(t.Context()))
	if state, err := Inspect(t.Context(), o.Path); err != nil || state.AppliedIndex != 1 {
		t.Errorf("%+v, %v", state, err)
	}
}
