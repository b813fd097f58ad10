// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"errors"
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

// etcdutl records no parent, so the restored cluster counts as founded. If the original goes on beside it, no wrong
// clock may choose one of them.
func TestLatestBesideARestoreByEtcdutl(t *testing.T) {
	const refused = 0
	for name, test := range map[string]struct {
		originalEnds, copyBegins int // minutes; the catalog is read at minute 1000
		wentOn                   bool
		revision                 int64 // of the copy
		want                     archive.ID
	}{
		"the original had stopped":          {200, 300, false, 1e9, 2},
		"it has gone on":                    {400, 300, true, 1e9, refused},
		"its clock is behind":               {200, 300, true, 1e9, refused},
		"its clock is ahead of the reader":  {1001, 300, true, 1e9, refused},
		"the copy's clock is ahead":         {400, 5000, true, 1e9, refused},
		"the same, without a revision bump": {400, 5000, true, 50, refused},
	} {
		original := history{id: 1, cluster: 1, from: 100, to: test.originalEnds, revision: 100}
		found := catalogOf(t, original)
		if test.wentOn {
			found.Files[0].After.Index = 15
			found = Of(found.Contents, found.now)
		}
		d := &archive.Descent{Cause: archive.Founded, ClusterID: 2, Began: minute(test.copyBegins)}
		found.Begin(d, nil)
		restored := history{id: 2, cluster: 2, from: test.copyBegins, to: test.copyBegins + 10, revision: test.revision}
		restored.descent = archive.ParseDescent(d.Text(), 2)

		got, err := catalogOf(t, original, restored).Latest(0)
		if test.want == refused && !errors.Is(err, ErrAmbiguous) {
			t.Errorf("%s: got %v and %v, want a refusal", name, got, err)
		}
		if test.want != refused && (err != nil || got.ID != test.want) {
			t.Errorf("%s: got %v and %v, want the timeline %s", name, got, err, test.want)
		}
	}
}

// A person saves a snapshot of the restored cluster, which stops before it has archived those writes.
func TestSavedSnapshotSettlesNoSplitBrain(t *testing.T) {
	for takenOverAt, want := range map[uint64]error{20: nil, 15: ErrAmbiguous} {
		d := &archive.Descent{Cause: archive.Restored, Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: takenOverAt}}
		c := catalogOf(t, archivedHistory, history{id: 2, cluster: 2, from: 150, to: 400, revision: 1e9, descent: d})
		saved := savedAt(t, 25, history{cluster: 2, from: 401, revision: 1e9 + 12}).Newest()
		c.Snapshots = append(c.Snapshots, saved)
		got, err := Of(c.Contents, c.now).Latest(0)
		if !errors.Is(err, want) || (err == nil && got.Newest() != saved) {
			t.Errorf("after a restore of entry %d of 20: got %v and %v, want the error %v", takenOverAt, got, err, want)
		}
	}
}
