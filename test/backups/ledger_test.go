// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"
)

// version is what a client reads of a key.
type version struct {
	value                    string
	lease, created, modified int64
}

// state is the content of a store.
type state struct {
	keys   map[string]version
	leases map[int64]int64 // TTLs by id
}

func (s state) clone() state { return state{maps.Clone(s.keys), maps.Clone(s.leases)} }

// differs describes the first difference from the state that is wanted, or returns "".
func (s state) differs(want state) string {
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(want.keys)), slices.Sorted(maps.Keys(s.keys))) {
		if s.keys[key] != want.keys[key] {
			return fmt.Sprintf("%s is %+v, and should be %+v", key, s.keys[key], want.keys[key])
		}
	}
	if !maps.Equal(s.leases, want.leases) {
		return fmt.Sprintf("the leases are %v, and should be %v", s.leases, want.leases)
	}
	return ""
}

// record is a store after an acknowledged request.
type record struct {
	state
	index    uint64
	revision int64
	// time is the true one. wrong says that the member's clock showed another.
	time  time.Time
	wrong bool
	// written and requested are the times of its last change of a key and of its last request, by the member's clock.
	written, requested time.Time
	// listed says that the location has once called this moment restorable.
	listed bool
}

// ledger has the records of one cluster in the order of its log. The first is the store with which it began.
type ledger []*record

func (l ledger) last() *record { return l[len(l)-1] }

// at returns the store after an entry. Entries without a record, such as a leader's first, change nothing.
func (l ledger) at(index uint64) *record {
	return l[max(sort.Search(len(l), func(i int) bool { return l[i].index > index })-1, 0)]
}

// when returns the store at a true time.
func (l ledger) when(t time.Time) *record {
	return l[max(sort.Search(len(l), func(i int) bool { return l[i].time.After(t) })-1, 0)]
}

// between returns the records of the entries from one index to another.
func (l ledger) between(from, to uint64) ledger {
	return slices.DeleteFunc(slices.Clone(l), func(r *record) bool { return r.index < from || r.index > to })
}

func (r *record) put(key, value string, lease int64) {
	r.revision++
	v := version{value, lease, r.revision, r.revision}
	if old, ok := r.keys[key]; ok {
		v.created = old.created
	}
	r.keys[key] = v
}

// remove deletes keys. As in etcd, that takes a revision only if there are any.
func (r *record) remove(chosen func(string, version) bool) {
	before := len(r.keys)
	maps.DeleteFunc(r.keys, chosen)
	if len(r.keys) < before {
		r.revision++
	}
}
