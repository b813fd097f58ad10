// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"fmt"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

// countedClock counts how often it is read. A pace reads its clock after each row.
type countedClock struct {
	clockwork.Clock
	reads int
}

func (c *countedClock) Now() time.Time {
	c.reads++
	return c.Clock.Now()
}

// TestMissedCompactionsShareOneScan hashes the compactions of a member that catches up. Each row is read once, however
// many hashes cover it.
func TestMissedCompactionsShareOneScan(t *testing.T) {
	const rowsEach = 5
	f := newFixture(t, nil)
	var missed []compaction
	for after := int64(-1); len(missed) < maxCompactHashes; after = f.store.Revision() {
		for i := range rowsEach {
			f.must(put(fmt.Sprint("key-", i), "value"))
		}
		missed = append(missed, compaction{after: after, at: f.store.Revision()})
	}
	clock := &countedClock{Clock: clockwork.NewFakeClock()}
	p := newPace(clock, f.store.Revision)
	clock.reads = 0
	f.store.hashCompactions(t.Context(), missed, p)
	if got := len(f.store.CompactHashes()); got != len(missed) {
		t.Errorf("%d hashes, want %d", got, len(missed))
	}
	if want := rowsEach * len(missed); clock.reads != want {
		t.Errorf("%d rows are read, want %d", clock.reads, want)
	}
}
