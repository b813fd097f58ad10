// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"fmt"
	"slices"
	"testing"
)

// TestCompactHashes compares with HashKV as it was before each compaction, which
// is what etcd's compactions hash; test/model compares with etcd itself.
func TestCompactHashes(t *testing.T) {
	f := newFixture(t, nil)
	ctx := context.Background()
	var want []HashResult
	for i := range maxCompactHashes + 3 {
		for j := range 5 {
			f.must(put(fmt.Sprintf("key-%d", (i+j)%7), fmt.Sprint(i)))
		}
		f.must(del(fmt.Sprintf("key-%d", i%7), ""))
		f.must(put("last", fmt.Sprint(i))) // a deletion at the very revision counts otherwise
		h, err := f.store.HashKV(ctx, f.store.Revision())
		if err != nil {
			t.Fatal(err)
		}
		f.compact(f.store.Revision())
		want = append(want, HashResult{Hash: h.Hash, CompactRevision: h.CompactRevision, HashRevision: h.HashRevision})
	}
	got := f.store.CompactHashes()
	if len(got) != maxCompactHashes {
		t.Fatalf("%d hashes", len(got))
	}
	for i, h := range got {
		if h != want[len(want)-1-i] {
			t.Errorf("%d. newest: %+v, want %+v", i+1, h, want[len(want)-1-i])
		}
		h.Current = f.store.Revision()
		if again, err := f.store.HashKV(ctx, h.HashRevision); err != nil || again != h {
			t.Errorf("HashKV at %d: %+v %v, want %+v", h.HashRevision, again, err, h)
		}
	}
	if _, err := f.store.HashKV(ctx, want[0].HashRevision); !isError(err, ErrCompacted) {
		t.Errorf("hash of a compaction that is forgotten: %v", err)
	}
	f.reopen()
	if got := f.store.CompactHashes(); len(got) != 0 {
		t.Errorf("%d hashes after a restart", len(got))
	}
}

// TestCompactHashesOfCompactionsInOneBatch: the compactor does them as one, and reads the rows once for all hashes.
func TestCompactHashesOfCompactionsInOneBatch(t *testing.T) {
	hashes := func(steps ...[]int64) []HashResult {
		f := newFixture(t, nil)
		for i := range 10 {
			f.must(put("key", fmt.Sprint(i)))
			f.must(put(fmt.Sprint("key-", i%3), fmt.Sprint(i)))
		}
		for _, together := range steps {
			entries := []Entry{f.entry(put("key", "x"))}
			for _, revision := range together {
				entries = append(entries, f.entry(compactAt(revision)))
			}
			out, err := f.store.Apply(entries, nil)
			if err != nil {
				t.Fatal(err)
			}
			<-out[len(out)-1].Response.(*CompactionResult).Done
		}
		return f.store.CompactHashes()
	}
	one, all := hashes([]int64{4}, []int64{9}, []int64{17}), hashes([]int64{4, 9, 17})
	if len(all) != 3 || !slices.Equal(one, all) {
		t.Errorf("together %+v, one after the other %+v", all, one)
	}
}

// TestHashRightAfterCompaction: HashKV does not depend on whether the compactor,
// which works beside it, has got there.
func TestHashRightAfterCompaction(t *testing.T) {
	f := newFixture(t, nil)
	ctx := context.Background()
	for i := range 200 {
		f.must(put(fmt.Sprintf("key-%d", i%7), fmt.Sprint(i)))
		rev := f.store.Revision()
		want, err := f.store.HashKV(ctx, rev)
		if err != nil {
			t.Fatal(err)
		}
		f.must(compactAt(rev))
		if got, err := f.store.HashKV(ctx, rev); err != nil || got != want {
			t.Fatalf("compaction %d: %+v %v, want %+v", i, got, err, want)
		}
	}
}
