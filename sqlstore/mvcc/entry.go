// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package mvcc

import (
	"sort"
	"strings"
)

// Entry is a key with its writes in revision order, at least one.
type Entry struct {
	Key  string
	last Meta
	// earlier has no pointers, so the garbage collector does not look at these writes, which may be millions. Older
	// views share the array, and use only their own length.
	earlier []Meta
}

// NewEntry returns the entry of a key after its first write.
func NewEntry(key string, m Meta) Entry { return Entry{Key: key, last: m} }

// Add adds a write. The entry must be the key's newest, because it appends to an array that older entries share.
func (e *Entry) Add(m Meta) {
	e.earlier = append(e.earlier, e.last)
	e.last = m
}

// Clone returns a copy that stays valid after a scan has moved on.
func (e *Entry) Clone() *Entry {
	return &Entry{Key: strings.Clone(e.Key), last: e.last, earlier: e.earlier}
}

// Len returns the number of writes.
func (e *Entry) Len() int { return len(e.earlier) + 1 }

// Meta returns write i, counted from the oldest. The caller must not change it.
func (e *Entry) Meta(i int) *Meta {
	if i == len(e.earlier) {
		return &e.last
	}
	return &e.earlier[i]
}

// Last returns the newest write, a tombstone included. The caller must not change it.
func (e *Entry) Last() *Meta { return &e.last }

// At returns the version that a reader at revision rev sees, or the zero Meta if the key did not exist then.
func (e *Entry) At(rev int64) Meta {
	if m := e.Latest(rev); m != nil && m.Exists() {
		return *m
	}
	return Meta{}
}

// Exists says whether the key existed at revision rev.
func (e *Entry) Exists(rev int64) bool {
	m := e.Latest(rev)
	return m != nil && !m.Tombstone()
}

// Latest returns the newest write with revision <= rev, which may be a tombstone, or nil if there is no such write.
func (e *Entry) Latest(rev int64) *Meta {
	if e.last.Revision <= rev {
		return &e.last
	}
	if i := e.after(rev); i > 0 {
		return &e.earlier[i-1]
	}
	return nil
}

// after returns the number of earlier writes with revision <= rev.
func (e *Entry) after(rev int64) int {
	return sort.Search(len(e.earlier), func(i int) bool { return e.earlier[i].Revision > rev })
}

// Since returns the number of the first write with revision >= rev, or Len if there is none.
func (e *Entry) Since(rev int64) int {
	if e.last.Revision < rev {
		return e.Len()
	}
	return e.after(rev - 1)
}

// Write returns the version that was written at position sub of a revision, nil if the entry has no such version.
func (e *Entry) Write(revision int64, sub int32) *Meta {
	i := sort.Search(e.Len(), func(i int) bool {
		m := e.Meta(i)
		return m.Revision > revision || m.Revision == revision && m.Sub >= sub
	})
	if i == e.Len() || e.Meta(i).Revision != revision || e.Meta(i).Sub != sub {
		return nil
	}
	return e.Meta(i)
}

// Obsolete returns the number of the oldest writes that a compaction at rev removes. The newest write at or below rev
// stays, unless it is a tombstone from before rev. A tombstone at rev itself stays, so that a watch from rev sees the
// deletion, as in etcd since 3.5.16.
func (e *Entry) Obsolete(rev int64) int {
	n := e.Since(rev + 1)
	if n == 0 {
		return 0
	}
	if m := e.Meta(n - 1); m.Tombstone() && m.Revision < rev {
		return n
	}
	return n - 1
}

// Without returns the entry without its n oldest writes, nil if there are no others.
func (e *Entry) Without(n int) *Entry {
	if n == e.Len() {
		return nil
	}
	left := &Entry{Key: e.Key, last: e.last}
	if n < len(e.earlier) {
		left.earlier = append(make([]Meta, 0, len(e.earlier)-n), e.earlier[n:]...)
	}
	return left
}
