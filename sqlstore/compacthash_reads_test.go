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

// TestHashReadsNoRowThatWasWritten deletes the rows behind the store's back, so only the writer's digests are left.
func TestHashReadsNoRowThatWasWritten(t *testing.T) {
	f := newFixture(t, nil)
	f.store.compactor.stop()
	for i := range 20 {
		f.must(put(fmt.Sprint("key-", i%7), fmt.Sprint(i)))
	}
	f.must(del("key-0", "key-3"))
	f.must(put("last", ""))
	ordered := []compaction{{after: -1, at: f.store.Revision()}}
	want := f.hashOf(ordered, new(hashedRows))
	var all []int64
	for _, r := range f.store.compactor.written.rows {
		all = append(all, r.seq)
	}
	if err := f.store.db.now().Delete(t.Context(), all); err != nil {
		t.Fatal(err)
	}
	known := &hashedRows{written: f.store.compactor.written}
	if got := f.hashOf(ordered, known); got != want {
		t.Errorf("the hash is %+v, want %+v", got, want)
	}
	if left := len(known.written.rows); left != 0 {
		t.Errorf("the writer's digests of %d rows are still kept", left)
	}
}

// TestHashJoinsReadAndWrittenRows lets the writer's digests begin at each row in turn, also within a revision. That
// happens after a start, and after a hash has failed.
func TestHashJoinsReadAndWrittenRows(t *testing.T) {
	f := newFixture(t, nil)
	f.store.compactor.stop()
	for i := range 8 {
		f.must(put(fmt.Sprint("key-", i%5), fmt.Sprint(i)))
	}
	after := f.store.Revision() - 3
	f.must(del("key-0", "key-3"))
	f.must(put("last", "value"))
	ordered := []compaction{{after: after, at: f.store.Revision()}}
	want := f.hashOf(ordered, new(hashedRows))
	rows := f.store.compactor.written.rows
	for first := range len(rows) + 1 {
		if got := f.hashOf(ordered, &hashedRows{written: &writtenRows{rows: rows[first:]}}); got != want {
			t.Errorf("with the digests from row %d on, the hash is %+v, want %+v", first+1, got, want)
		}
	}
}

func (f *fixture) hashOf(ordered []compaction, known *hashedRows) HashResult {
	f.t.Helper()
	hashes, err := f.store.hashAll(f.t.Context(), ordered, known, newPace(clockwork.NewFakeClock(), f.store.Revision))
	if err != nil {
		f.t.Fatal(err)
	}
	return hashes[len(hashes)-1].HashResult
}
