// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"strings"
	"testing"

	"keelson.io/keelson/sqlstore/mvcc"
)

// TestRing pushes revisions of three events each. The ring must keep those that SQLite has not committed, and beyond
// them only as many as its limit allows.
func TestRing(t *testing.T) {
	const size, limit = 3, 10
	r := ring{first: 2, limit: limit}
	for rev := int64(2); rev < 50; rev++ {
		events := make([]Event, size)
		for i := range events {
			events[i].Version = mvcc.Meta{Revision: rev, Seq: rev*size + int64(i)}
		}
		committed := rev / 10 * 10 // the newest committed revision
		r.push([][]Event{events}, committed*size+size-1)
		if r.first > max(committed, 1)+1 || r.count > max(limit, size*int(rev-committed)) {
			t.Fatalf("at revision %d, committed %d: %d events from revision %d on", rev, committed, r.count, r.first)
		}
		for from := r.first; from <= rev; from++ {
			page := r.since(from, size+1)
			if len(page) != int(min(2, rev-from+1)) || page[0][0].Version.Revision != from || len(page[0]) != size {
				t.Fatalf("at revision %d, from %d on: %v", rev, from, page)
			}
		}
	}
}

// TestRingBoundsLongKeys writes one long key many times. Each event has a copy of the key.
func TestRingBoundsLongKeys(t *testing.T) {
	const limit = 1000
	r, key := ring{first: 1, limit: limit}, strings.Repeat("k", 100*keyBytesPerEvent)
	for rev := range int64(limit) {
		r.push([][]Event{{{Key: key, Version: mvcc.Meta{Revision: rev + 1, Seq: rev}}}}, rev)
	}
	if bytes := len(r.revisions) * len(key); bytes == 0 || bytes > limit*keyBytesPerEvent {
		t.Errorf("the ring has %d bytes of keys", bytes)
	}
}
