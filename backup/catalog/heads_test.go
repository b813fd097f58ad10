// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"testing"

	"keelson.io/keelson/backup/archive"
)

// In each case, "latest" would silently pass over the other timeline if it counted as succeeded.
func TestTimelinesThatDoNotSucceed(t *testing.T) {
	of := func(h history) *Timeline { return timelineFrom(t, h) }
	archived := of(archivedHistory)
	for name, test := range map[string]struct{ line, other *Timeline }{
		"the other has taken over, whatever the clocks say": {
			of(history{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9}),
			of(history{id: 1, cluster: 1, from: 100, to: 200, revision: 100, descent: &archive.Descent{Ends: map[archive.ID]uint64{2: 15}}}),
		},
		"the same revision at an earlier entry": {savedAt(t, 15, history{cluster: 1, from: 300, revision: 110}), archived},
		"saved while the other went on":         {savedAt(t, 25, history{cluster: 1, from: 150, revision: 500}), archived},
		"side by side with one cluster id":      {of(history{id: 2, cluster: 1, from: 150, to: 400, revision: 1e9}), archived},
		"another cluster was saved meanwhile":   {archived, of(history{cluster: 2, from: 150, revision: 50})},
		"the same revision at the same time": {
			of(history{cluster: 1, from: 100, revision: 100}), of(history{cluster: 2, from: 100, revision: 100}),
		},
	} {
		if catalogOf(t).succeeds(test.line, test.other) {
			t.Errorf("%s: the timeline succeeds the other", name)
		}
	}
}

func TestEmptyStoreIsPassedOver(t *testing.T) {
	empty := func(id archive.ID, from int) *Timeline {
		return emptied(timelineFrom(t, history{id: id, cluster: id, from: from, to: from, revision: 1}))
	}
	archived := timelineFrom(t, archivedHistory)
	parent := empty(2, 50)
	fork := timelineFrom(t, archivedHistory)
	fork.Parent = parent
	fork.Descent = &archive.Descent{Ends: map[archive.ID]uint64{2: 15}}
	for name, test := range map[string]struct {
		line, other *Timeline
		want        bool
	}{
		"before a store with keys":   {archived, empty(2, 50), true},
		"after a store with keys":    {archived, empty(2, 300), false},
		"before another empty store": {empty(3, 300), empty(2, 50), true},
		"after another empty store":  {empty(3, 50), empty(2, 300), false},
		"beside its fork":            {fork, parent, false},
	} {
		if got := catalogOf(t).replaces(test.line, test.other); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// An operator settles a split brain by dropping one WAL archive. If neither side has one, nobody has chosen.
func TestSplitBrainWithoutArchivesIsNotSettled(t *testing.T) {
	beside := &archive.Descent{Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: 5}}
	c := catalogOf(t,
		history{id: 1, cluster: 1, from: 100, revision: 100, dropped: true},
		history{id: 2, cluster: 2, from: 300, revision: 1e9, descent: beside, dropped: true})
	if c.replaces(c.Timeline(1), c.Timeline(2)) || c.replaces(c.Timeline(2), c.Timeline(1)) {
		t.Error("one side replaces the other")
	}
}
