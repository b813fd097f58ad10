// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/sqldb"
)

// TestStalledBackup: a backup whose location hangs gives up its copy, even if the -wal file does not grow.
func TestStalledBackup(t *testing.T) {
	clock := clockwork.NewFakeClock()
	f := newFixture(t, func(o *Options) { o.DB.Clock, o.DB.Copies = clock, 1 })
	f.must(put("a", "b"))
	rows := 0
	stalled, _, err := f.store.OpenBackendAndScan(t.Context(), func(sqldb.Row) error { rows++; return nil })
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stalled.Body.Close() }() // it was only read
	isFree := func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		next, err := f.store.OpenSnapshot(ctx)
		return err == nil && next.Body.Close() == nil
	}
	for deadline := time.Now().Add(time.Minute); !isFree(); clock.Advance(time.Minute) {
		if time.Now().After(deadline) {
			t.Fatal("the copy stays open")
		}
	}
	if n, err := io.Copy(io.Discard, stalled.Body); n != stalled.Size || rows != 1 || err != nil {
		t.Errorf("the backup gets %d of %d bytes, and %d rows: %v", n, stalled.Size, rows, err)
	}
}
