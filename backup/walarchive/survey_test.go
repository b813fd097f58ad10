// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"slices"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

func names(files Files) (all []string) {
	for _, f := range files {
		all = append(all, f.Name())
	}
	return all
}

// TestSurveyorRemembers compares what a keeper remembers through merges and removals with a whole listing.
func TestSurveyorRemembers(t *testing.T) {
	c := newCluster(t)
	s := new(Surveyor)
	k := &Keeper{Place: c.place, Timeline: c.at.Timeline, Retention: Retention(4 * time.Hour), Surveyor: s}
	merged := 0
	removed := 0
	for i := range 60 {
		if i%6 == 0 {
			c.snapshot()
		}
		c.ship(10 * time.Minute)
		k.Clock = clockwork.NewFakeClockAt(c.now)
		done, err := k.Tidy(t.Context())
		c.check(err)
		merged = merged + len(done.Merged)
		removed = removed + len(done.Removed)
		got, err := s.Survey(t.Context(), c.place)
		c.check(err)
		if want := names(c.contents().Files); !slices.Equal(names(got.Files), want) {
			t.Fatalf("after file %d it remembers %q, and the place has %q", i, names(got.Files), want)
		}
	}
	if merged == 0 || removed == 0 {
		t.Errorf("%d files were merged, and %d removed", merged, removed)
	}
}

// TestAfter finds the file of each entry, in merged files too, and does not list the whole past for the last one.
func TestAfter(t *testing.T) {
	c := newCluster(t)
	c.snapshot()
	for range 200 {
		c.ship(time.Minute)
	}
	c.tidy(0)
	for index := range c.at.Index + 1 {
		log := In(c.place)
		files, err := log.After(t.Context(), c.at.Timeline, index)
		c.check(err)
		lacksNext := index < c.at.Index && len(files.next(index)) == 0
		notOnlyLast := index == c.at.Index && len(files) != 1
		if files.End().Last() != c.at.Index || lacksNext || notOnlyLast {
			t.Fatalf("after entry %d there are %q", index, names(files))
		}
	}
}
