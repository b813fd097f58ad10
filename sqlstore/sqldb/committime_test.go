// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

// workClock shows the work of a database as time: an hour for each changed row, and a nanosecond for each byte of the
// -wal file. It uses the writer's connection, so only the writer may read it while db is set.
type workClock struct {
	clockwork.Clock
	t  *testing.T
	db atomic.Pointer[DB]
}

func (c *workClock) Now() time.Time {
	now := c.Clock.Now()
	db := c.db.Load()
	if db == nil {
		return now
	}
	changes, changesErr := db.w.Int("SELECT total_changes()")
	wal, walErr := os.Stat(db.opts.Path + "-wal")
	if err := errors.Join(changesErr, walErr); err != nil {
		c.t.Error(err)
		return now
	}
	return now.Add(time.Duration(changes)*time.Hour + time.Duration(wal.Size()))
}

// TestCommitTimeIsTheDisks checks that OnCommit gets the time of writing to the disk, without that of changing rows.
// etcd's alert about slow commits takes it for the speed of the disk.
func TestCommitTimeIsTheDisks(t *testing.T) {
	clock := &workClock{Clock: clockwork.NewFakeClock(), t: t}
	var reported []time.Duration
	o := testOptions(t)
	o.Clock = clock
	o.OnCommit = func(_ int64, took time.Duration) { reported = append(reported, took) }
	db := open(t, o)
	must(t, db.do(t.Context(), func() error {
		if err := db.Write(batchOf(1, 100)); err != nil {
			return err
		}
		batches := db.take(clock.Now())
		clock.db.Store(db)
		defer clock.db.Store(nil)
		return db.commit(batches)
	}))
	if len(reported) != 1 || reported[0] <= 0 || reported[0] >= time.Hour {
		t.Errorf("the commits took %v, want one that has written bytes and changed no row", reported)
	}
}
