// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"testing"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// archivedHistory has the revisions 100 to 110 in the entries 10 to 20.
var archivedHistory = history{id: 1, cluster: 1, from: 100, to: 200, revision: 100}

func timelineFrom(t *testing.T, h history) *Timeline { return catalogOf(t, h).Timelines[0] }

// savedAt returns a timeline with only a snapshot at an entry.
func savedAt(t *testing.T, index uint64, h history) *Timeline {
	h.dropped = true
	saved := timelineFrom(t, h)
	saved.Newest().RaftIndex = index
	return saved
}

// emptied turns a timeline into that of a store that never had a key.
func emptied(line *Timeline) *Timeline {
	line.Newest().Resources = nil
	for i := range line.Files {
		line.Files[i].Revision = 1
	}
	return line
}

// A snapshot that is mistaken for a state of a timeline is hidden behind that timeline's end.
func TestSavedSnapshotWithinTheArchive(t *testing.T) {
	for name, test := range map[string]struct {
		index uint64
		saved history
		want  bool
	}{
		"within":           {15, history{cluster: 1, revision: 105}, true},
		"another cluster":  {15, history{cluster: 2, revision: 105}, false},
		"a later entry":    {25, history{cluster: 1, revision: 105}, false},
		"a later revision": {15, history{cluster: 1, revision: 115}, false},
		"other rows":       {15, history{cluster: 1, revision: 105, rows: 7}, false},
	} {
		if got := timelineFrom(t, archivedHistory).has(savedAt(t, test.index, test.saved).Newest()); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestSavedSnapshotAheadOfTheArchive(t *testing.T) {
	for name, test := range map[string]struct {
		index uint64
		saved history
		want  bool
	}{
		"ahead":                       {25, history{cluster: 1, from: 210, revision: 115}, true},
		"another timeline":            {25, history{id: 2, cluster: 1, from: 210, revision: 115}, false},
		"another cluster":             {25, history{cluster: 2, from: 210, revision: 115}, false},
		"no later entry":              {20, history{cluster: 1, from: 210, revision: 110}, false},
		"an earlier time":             {25, history{cluster: 1, from: 190, revision: 115}, false},
		"an earlier revision":         {25, history{cluster: 1, from: 210, revision: 109}, false},
		"more revisions than entries": {25, history{cluster: 1, from: 210, revision: 116}, false},
		"other rows":                  {25, history{cluster: 1, from: 210, revision: 115, rows: 7}, false},
	} {
		if got := savedAt(t, test.index, test.saved).isAheadOf(timelineFrom(t, archivedHistory)); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestSavedSnapshotWithASlowClock(t *testing.T) {
	for name, test := range map[string]struct {
		index uint64
		saved history
		want  bool
	}{
		"later":               {15, history{cluster: 1, revision: 105}, true},
		"another cluster":     {15, history{cluster: 2, revision: 105}, false},
		"an earlier entry":    {9, history{cluster: 1, revision: 105}, false},
		"an earlier revision": {15, history{cluster: 1, revision: 99}, false},
	} {
		if got := savedAt(t, test.index, test.saved).wasSavedAfter(timelineFrom(t, archivedHistory)); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// Only the newest snapshot of a timeline can be "latest", so snapshots of different stores must not share a timeline.
func TestSavedSnapshotsShareATimeline(t *testing.T) {
	first := history{cluster: 1, from: 100, revision: 100}
	for name, test := range map[string]struct {
		histories []history
		timelines int
	}{
		"one store":             {[]history{first, {cluster: 1, from: 300, revision: 500}}, 1},
		"another cluster":       {[]history{first, {cluster: 2, from: 300, revision: 500}}, 2},
		"other rows":            {[]history{first, {cluster: 1, from: 300, revision: 500, rows: 7}}, 2},
		"after the WAL archive": {[]history{archivedHistory, {cluster: 1, from: 300, revision: 500}}, 2},
	} {
		if got := len(catalogOf(t, test.histories...).Timelines); got != test.timelines {
			t.Errorf("%s: got %d timelines, want %d", name, got, test.timelines)
		}
	}
}

func TestParentWithoutATimelineMustMatchExactly(t *testing.T) {
	c := catalogOf(t, history{cluster: 1, revision: 100})
	for parent, want := range map[archive.Parent]*Timeline{
		{ClusterID: 1, Index: 10, Revision: 100}: c.Timelines[0],
		{ClusterID: 2, Index: 10, Revision: 100}: nil,
		{ClusterID: 1, Index: 11, Revision: 100}: nil,
		{ClusterID: 1, Index: 10, Revision: 101}: nil,
	} {
		if got := c.statedParent(parent); got != want {
			t.Errorf("%+v: got %v, want %v", parent, got, want)
		}
	}
}

func TestParentsFormNoCycle(t *testing.T) {
	c := catalogOf(t,
		history{id: 1, cluster: 1, from: 100, revision: 100, descent: &archive.Descent{Parent: archive.Parent{Timeline: 2}}},
		history{id: 2, cluster: 2, from: 300, revision: 500, descent: &archive.Descent{Parent: archive.Parent{Timeline: 1}}})
	if c.Timeline(1).Parent != nil && c.Timeline(2).Parent != nil {
		t.Error("each timeline is the parent of the other")
	}
}

func TestSharedRowsMakeTheEarlierTimelineTheParent(t *testing.T) {
	c := catalogOf(t, archivedHistory, history{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9})
	if got := c.Timeline(2).Parent; got != c.Timeline(1) {
		t.Errorf("the parent of the later timeline is %v", got)
	}
}

// Each store begins empty, so an empty snapshot fits all of them.
func TestEmptySnapshotsRelateNoTimelines(t *testing.T) {
	empty := emptied(timelineFrom(t, history{id: 2, cluster: 1, revision: 1}))
	full := timelineFrom(t, archivedHistory)
	if full.sharesRows(empty) || empty.sharesRows(full) {
		t.Error("an empty store shares rows with another store")
	}
}

func TestUnknownRootsRelateNoTimelines(t *testing.T) {
	if timelineFrom(t, history{cluster: 1}).Related(timelineFrom(t, history{cluster: 2})) {
		t.Error("the saved snapshots of two stores are related")
	}
}

// "latest" passes over an empty timeline, and a cluster's first snapshot is usually empty.
func TestWritesInTheArchiveAreNotEmpty(t *testing.T) {
	line := emptied(timelineFrom(t, archivedHistory))
	for revision, want := range map[int64]bool{0: false, 1: true, 2: false} {
		line.Files = walarchive.Files{{Revision: revision}}
		if got := line.IsEmpty(); got != want {
			t.Errorf("a file of revision %d: got %t", revision, got)
		}
	}
}
