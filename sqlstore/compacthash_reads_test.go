// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"fmt"
	"testing"

	"github.com/jonboulle/clockwork"
)

// TestHashReadsEachRowOnce hashes the compactions of a member that catches up, and then a further one without the
// rows that those have covered.
func TestHashReadsEachRowOnce(t *testing.T) {
	f := newFixture(t, nil)
	var missed []compaction
	for after := int64(-1); len(missed) < maxCompactHashes; after = f.store.Revision() {
		for i := range 5 {
			f.must(put(fmt.Sprint("key-", i+len(missed)), "value"))
		}
		missed = append(missed, compaction{after: after, at: f.store.Revision()})
	}
	f.must(del("key-0", ""))
	last := []compaction{{after: missed[len(missed)-1].at, at: f.store.Revision()}}
	hash := func(ordered []compaction, known *hashedRows) []compactHash {
		hashes, err := f.store.hashAll(t.Context(), ordered, known, newPace(clockwork.NewFakeClock(), f.store.Revision))
		if err != nil {
			t.Fatal(err)
		}
		return hashes
	}
	known := new(hashedRows)
	for i, h := range hash(missed, known) {
		if alone := hash(missed[i:i+1], new(hashedRows))[0]; h.HashResult != alone.HashResult {
			t.Errorf("among others, a hash is %+v, and alone %+v", h.HashResult, alone.HashResult)
		}
	}
	want := hash(last, new(hashedRows))[0]
	var read []int64
	for seq := range known.last {
		read = append(read, seq+1)
	}
	if err := f.store.db.now().Delete(t.Context(), read); err != nil {
		t.Fatal(err)
	}
	if got := hash(last, known)[0]; got.HashResult != want.HashResult {
		t.Errorf("without the rows that were read, the hash is %+v, want %+v", got.HashResult, want.HashResult)
	}
	if keys := f.store.Stats().Keys; int64(len(known.digests)) != keys {
		t.Errorf("%d digests are kept for %d keys", len(known.digests), keys)
	}
}
