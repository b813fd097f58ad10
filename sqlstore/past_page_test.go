// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/sqlstore/past"
)

// pagesAt returns the pages of the Pods at a revision, and the bytes that were read for each.
func (f *fixture) pagesAt(t *testing.T, revision int64, limit int) (pages []map[string]string, read []int64) {
	t.Helper()
	for from := []byte{}; from != nil; {
		q := past.Query{Key: []byte("/registry/pods/"), End: []byte("/registry/pods0"), From: from, Since: revision, Until: revision}
		page := map[string]string{}
		size := int64(0)
		admit := func(bytes int64) error {
			size += bytes
			return nil
		}
		var err error
		if from, err = f.store.CutPage(t.Context(), &q, limit, admit); err != nil {
			t.Fatal(err)
		}
		err = f.store.Versions(t.Context(), q, admit, func(v past.Version) error {
			page[string(v.Key)] = string(v.Value)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, page)
		read = append(read, size)
	}
	return pages, read
}

// TestPages reads the states of a random history in pages. Each page must have exactly the next keys, no matter which
// of their versions were compacted.
func TestPages(t *testing.T) {
	f := newFixture(t, func(o *Options) {
		o.History = keepDay
		o.CompactionBatch = 10
	})
	rng := rand.New(rand.NewPCG(3, 4))
	now := map[string]string{}
	states := map[int64]map[string]string{}
	for step := range 1500 {
		key := fmt.Sprintf("/registry/pods/%c/%d", 'a'+rng.IntN(3), rng.IntN(60))
		if _, exists := now[key]; exists && rng.IntN(3) == 0 {
			f.must(del(key, ""))
			delete(now, key)
		} else {
			now[key] = fmt.Sprint(step, strings.Repeat("x", rng.IntN(4000)))
			f.must(put(key, now[key]))
		}
		if step%40 == 0 {
			states[f.store.Revision()] = maps.Clone(now)
		}
		if step%200 == 100 {
			f.compact(f.store.Revision() - rng.Int64N(50))
		}
	}
	for _, revision := range slices.Sorted(maps.Keys(states)) {
		state := states[revision]
		limit := 1 + rng.IntN(50)
		var want []map[string]string
		for keys := range slices.Chunk(slices.Sorted(maps.Keys(state)), limit) {
			page := map[string]string{}
			for _, key := range keys {
				page[key] = state[key]
			}
			want = append(want, page)
		}
		if got, _ := f.pagesAt(t, revision, limit); !slices.EqualFunc(got, want, maps.Equal) {
			t.Fatalf("the %d pages of %d keys at revision %d differ from the %d that are wanted", len(got), limit, revision, len(want))
		}
	}
}

// TestPageReadsOnlyItself reads large Pods that were deleted. The bytes end a page, and no page reads the whole list.
func TestPageReadsOnlyItself(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.History = keepDay })
	const (
		pods      = 200
		size      = 200 << 10
		pageBytes = 8 << 20
	)
	for n := range pods {
		f.must(put(fmt.Sprintf("/registry/pods/a/%03d", n), strings.Repeat("x", size)))
	}
	revision := f.store.Revision()
	f.must(del("/registry/pods/", "/registry/pods0"))
	for _, where := range []string{"store", "history"} {
		pages, read := f.pagesAt(t, revision, 500)
		// The history is read twice: for the end of the page, and for its versions.
		if len(pages) != pods/(pageBytes/size) || slices.Max(read) > 2*pageBytes+4<<20 {
			t.Errorf("from the %s, there are %d pages, which have read %v bytes", where, len(pages), read)
		}
		if where == "store" {
			f.compact(f.store.Revision())
		}
	}
}
