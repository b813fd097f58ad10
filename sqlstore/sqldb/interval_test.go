// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

// TestFullBacklogEndsInterval checks that a write which finds no room does not wait for CommitInterval, although the
// backlog is smaller than a transaction. The clock stands still.
func TestFullBacklogEndsInterval(t *testing.T) {
	o := testOptions(t)
	o.Clock = clockwork.NewFakeClock()
	o.CommitInterval = time.Hour
	o.BacklogBytes = batchOf(1, 15).Size()
	db := open(t, o)
	written := make(chan error, 1)
	go func() {
		var err error
		for seq := int64(1); seq < 100 && err == nil; seq += 10 {
			err = db.Write(batchOf(seq, 10))
		}
		written <- err
	}()
	select {
	case err := <-written:
		must(t, err)
	case <-time.After(time.Minute):
		t.Fatal("the writes wait for the interval")
	}
	if s := db.Stats(); s.CommittedRows == 0 || s.BacklogRows == 0 {
		t.Errorf("%d rows are committed and %d wait, want some of each", s.CommittedRows, s.BacklogRows)
	}
}
