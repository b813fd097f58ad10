// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	sqlite3 "modernc.org/sqlite/lib"
)

// errorLog records the calls of OnError.
type errorLog struct {
	mu   sync.Mutex
	told []error
}

func (l *errorLog) add(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.told = append(l.told, err)
}

// alternates checks that failures and recoveries alternate, and that the last call is a recovery.
func (l *errorLog) alternates(t *testing.T) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.told) == 0 || len(l.told)%2 != 0 {
		t.Errorf("OnError was told %v", l.told)
	}
	for i, err := range l.told {
		if (err == nil) != (i%2 == 1) {
			t.Errorf("OnError was told %v", l.told)
		}
	}
}

// TestForeignLock checks that another holder of SQLite's write lock only delays writes.
func TestForeignLock(t *testing.T) {
	var log errorLog
	o := testOptions(t)
	o.OnError = log.add
	db := open(t, o)
	other, err := openConn(o.Path, modeUse)
	must(t, err)
	must(t, other.Exec("BEGIN IMMEDIATE"))
	must(t, db.Write(batchOf(1, 10)))
	eventually(t, "the lock is noticed", func() bool { return sqliteCode(db.Stats().Err) == sqlite3.SQLITE_BUSY })
	must(t, other.Exec("ROLLBACK"))
	must(t, db.Flush(t.Context()))
	other.Close()
	eventually(t, "the error goes away", func() bool { return db.Stats().Err == nil })
	verify(t, db, none)
	must(t, db.Close(t.Context()))
	log.alternates(t)
}

// TestLastingFailureIsAnError checks that a failure that lasts is logged once more, as an error.
func TestLastingFailureIsAnError(t *testing.T) {
	core, logs := observer.New(zap.ErrorLevel)
	clock := clockwork.NewFakeClock()
	o := testOptions(t)
	o.Clock, o.Logger = clock, zap.New(core)
	db := open(t, o)
	other, err := openConn(o.Path, modeUse)
	must(t, err)
	must(t, other.Exec("BEGIN IMMEDIATE"))
	must(t, db.Write(batchOf(1, 10)))
	eventually(t, "the error is logged", func() bool { clock.Advance(retryMax); return logs.Len() > 0 })
	must(t, other.Exec("ROLLBACK"))
	other.Close()
	eventually(t, "the database is written", func() bool { clock.Advance(retryMax); return db.Stats().CommittedSeq == 10 })
	if lines := logs.All(); len(lines) != 1 {
		t.Errorf("lines %v", lines)
	}
}

// TestBacklogBound checks that Write waits while the database can't be written, and that Close returns when its context
// ends, without a partly committed batch.
func TestBacklogBound(t *testing.T) {
	o := testOptions(t)
	o.BacklogBytes = 100_000
	db := open(t, o)
	other, err := openConn(o.Path, modeUse)
	must(t, err)
	must(t, other.Exec("BEGIN IMMEDIATE"))
	done := make(chan error, 1)
	go func() {
		for seq := int64(1); ; seq += 10 {
			if err := db.Write(batchOf(seq, 10)); err != nil {
				done <- err
				return
			}
		}
	}()
	// The next batch may be large, so the backlog may stop below the bound.
	eventually(t, "the backlog is full", func() bool { return db.Stats().BacklogBytes > o.BacklogBytes/4 })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	closed := make(chan error, 1)
	go func() { closed <- db.Close(ctx) }()
	if err := <-done; !errors.Is(err, ErrClosed) {
		t.Errorf("write while closing: %v", err)
	}
	if size := db.Stats().BacklogBytes; size > o.BacklogBytes {
		t.Errorf("the backlog grew to %d bytes with a bound of %d", size, o.BacklogBytes)
	}
	if err := <-closed; !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("close: %v", err)
	}
	must(t, other.Exec("ROLLBACK"))
	other.Close()
	again := open(t, o)
	if applied := verify(t, again, none); applied != 0 {
		t.Errorf("found the state at %d", applied)
	}
}

// TestWriterEnds checks that a permanent error ends the writer, and that all later calls return this error. Committed
// rows remain.
func TestWriterEnds(t *testing.T) {
	o := testOptions(t)
	db := open(t, o)
	must(t, db.Write(batchOf(1, 10)))
	must(t, db.Flush(t.Context()))
	must(t, db.Write(batchOf(5, 10))) // rows 5 to 10 once more
	if err := db.Flush(t.Context()); sqliteCode(err) != sqlite3.SQLITE_CONSTRAINT {
		t.Errorf("flush: %v", err)
	}
	if err := db.Write(batchOf(11, 1)); sqliteCode(err) != sqlite3.SQLITE_CONSTRAINT {
		t.Errorf("write: %v", err)
	}
	if _, err := db.Persist(t.Context()); sqliteCode(err) != sqlite3.SQLITE_CONSTRAINT {
		t.Errorf("persist: %v", err)
	}
	if err := db.Close(t.Context()); sqliteCode(err) != sqlite3.SQLITE_CONSTRAINT {
		t.Errorf("close: %v", err)
	}
	if applied := verify(t, open(t, o), none); applied != 10 {
		t.Errorf("found the state at %d", applied)
	}
}

// TestCloseIsClean checks that Close leaves a complete file and its place file, and that later calls return an error.
func TestCloseIsClean(t *testing.T) {
	o := testOptions(t)
	o.CommitInterval = time.Hour
	db := open(t, o)
	must(t, db.Write(batchOf(1, 1000)))
	must(t, db.Close(t.Context()))
	for _, err := range []error{
		db.Write(batchOf(1001, 1)), db.Close(t.Context()), db.Delete(t.Context(), []int64{1}),
		db.Scan(t.Context(), 1, func(Row) error { return nil }),
	} {
		if !errors.Is(err, ErrClosed) {
			t.Errorf("after close: %v", err)
		}
	}
	files, err := os.ReadDir(filepath.Dir(o.Path))
	must(t, err)
	if len(files) != 2 || files[1].Name() != filepath.Base(placePath(o.Path)) {
		t.Errorf("left behind: %v", files)
	}
	if db = open(t, o); db.Created() || verify(t, db, none) != 1000 {
		t.Error("the database does not hold what was enqueued")
	}
}
