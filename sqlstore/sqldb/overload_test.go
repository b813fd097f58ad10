// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"sync"
	"testing"

	"github.com/jonboulle/clockwork"
)

// TestOverloaded fills the backlog behind a checkpoint that hangs: a usual one, and the long one after a reader.
func TestOverloaded(t *testing.T) {
	for _, afterReader := range []bool{false, true} {
		clock := clockwork.NewFakeClock()
		var disk sync.Mutex
		hanging := make(chan struct{}, 1000)
		o := testOptions(t)
		o.Clock = clock
		o.BacklogBytes, o.txBytes, o.CheckpointBytes = 200_000, 20_000, 500_000
		o.afterStep = func(step) {
			if !disk.TryLock() {
				hanging <- struct{}{}
				disk.Lock()
			}
			disk.Unlock()
		}
		db := open(t, o)
		seq := int64(1)
		writeUntil := func(enough func(Stats) bool) {
			for ; !enough(db.Stats()); seq++ {
				must(t, db.Write(batchOf(seq, 1)))
			}
		}
		if afterReader {
			reader, err := db.Copy(t.Context())
			must(t, err)
			writeUntil(func(s Stats) bool { return s.WALBytes > 3*o.CheckpointBytes })
			must(t, reader.Close())
		}
		must(t, db.Flush(t.Context()))

		disk.Lock()
		must(t, db.Write(batchOf(seq, 1)))
		seq++
		persisted := make(chan error, 1)
		go func() {
			_, err := db.Persist(t.Context())
			persisted <- err
		}()
		<-hanging
		writeUntil(func(s Stats) bool { return s.BacklogBytes > o.BacklogBytes/2 })
		if db.Overloaded() {
			t.Error("overloaded by rows that have just come")
		}
		clock.Advance(lateRows)
		if got := db.Overloaded(); got == afterReader {
			t.Errorf("after a reader: %v, overloaded: %v", afterReader, got)
		}
		disk.Unlock()
		must(t, <-persisted)
		must(t, db.Flush(t.Context()))
		if db.Overloaded() {
			t.Error("overloaded without a backlog")
		}
	}
}
