// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"testing"
)

// The retention spares the snapshots of the other side of a split brain, which may be the only copy of its writes.
func TestRanBeside(t *testing.T) {
	const own, other = 1, 2
	d := &Descent{Revision: 100, Ends: map[ID]uint64{other: 20}}
	for name, test := range map[string]struct {
		index    uint64
		revision int64
		descent  *Descent
		want     bool
	}{
		"taken over":         {20, 100, nil, false},
		"a later entry":      {21, 100, nil, true},
		"a later revision":   {20, 101, nil, true},
		"it has begun later": {20, 100, &Descent{Known: []ID{own}}, true},
	} {
		m := &Manifest{Timeline: other}
		m.RaftIndex, m.Revision, m.Descent = test.index, test.revision, test.descent
		if got := m.RanBeside(own, d); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// A restore by an older release copies the descent into a cluster that it does not describe.
func TestDescentOfAnotherClusterIsIgnored(t *testing.T) {
	text := (&Descent{Cause: Restored, ClusterID: 1}).Text()
	if own, other := ParseDescent(text, 1), ParseDescent(text, 2); own == nil || other != nil {
		t.Errorf("got %+v for its own cluster, and %+v for another", own, other)
	}
}

func TestCloneStoresNothingBesideItsOriginal(t *testing.T) {
	const original ID = 1
	for stored, want := range map[ID]error{original: ErrClone, original.AsClone(): nil} {
		if err := CheckClone(original.AsClone(), openDir(t), []Snapshot{{ClusterID: stored}}); !errors.Is(err, want) {
			t.Errorf("beside the cluster %s: got %v, want %v", stored, err, want)
		}
	}
}

// Once a compaction has removed the old writes, the rows no longer show whose store it is.
func TestContinuedInNeedsProof(t *testing.T) {
	f := newFixture(t)
	f.objects(3, "old")
	m := f.described(FormatNative)
	wantContinued := func(want bool) {
		t.Helper()
		if got, err := m.ContinuedIn(t.Context(), f.file(FormatNative)); err != nil || got != want {
			t.Errorf("got %t and %v, want %t", got, err, want)
		}
	}
	f.objects(3, "new")
	wantContinued(true)
	f.compact(f.store.Revision())
	wantContinued(false)
}

// A store that began anew must not pass for a restored one, because the retention would then delete the old backups.
func TestBumpedAbove(t *testing.T) {
	earlier := new(Manifest)
	earlier.Revision = 100
	for name, test := range map[string]struct {
		objects, compacted int64
		want               bool
	}{
		"restored":      {1, 1000, true},
		"empty":         {0, 1000, false},
		"not compacted": {1, 100, false},
	} {
		m := new(Manifest)
		m.Revision, m.CompactRevision = 1000, test.compacted
		m.Resources = []Resource{{Objects: test.objects}}
		if got := m.bumpedAbove(earlier); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
