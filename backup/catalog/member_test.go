// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"slices"
	"testing"

	"keelson.io/keelson/backup/archive"
)

// withMember returns a catalog whose snapshots all list the member 1.
func withMember(t *testing.T, histories ...history) *Catalog {
	c := catalogOf(t, histories...)
	for _, m := range c.Snapshots {
		m.Members = []archive.Member{{ID: 1}}
	}
	return c
}

func TestOwnTimelineOfAStoreThatNamesNone(t *testing.T) {
	recovered := &archive.Descent{Cause: archive.Recovered, Recovery: 5}
	for name, test := range map[string]struct {
		member Member
		want   archive.ID
	}{
		"a listed member":             {Member{ClusterID: 1, ID: 1, Applied: 15, Revision: 105}, 1},
		"another member":              {Member{ClusterID: 1, ID: 2, Applied: 15, Revision: 105}, 0},
		"more revisions than entries": {Member{ClusterID: 1, ID: 1, Applied: 15, Revision: 106}, 0},
		"recovered since":             {Member{ClusterID: 1, ID: 1, Applied: 15, Revision: 105, Descent: recovered}, 0},
	} {
		if got := withMember(t, archivedHistory).Own(&test.member); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

// A member that a later timeline has left out has old data, even if the two have one cluster id.
func TestTimelineLeavesOutAMember(t *testing.T) {
	for name, test := range map[string]struct {
		cause  archive.Cause
		member Member
		want   bool
	}{
		"another cluster":           {archive.Restored, Member{ClusterID: 2, ID: 1, Revision: 100}, true},
		"bootstrapped with it":      {archive.Founded, Member{ClusterID: 1, ID: 1, Revision: 90}, false},
		"bootstrapped beyond it":    {archive.Founded, Member{ClusterID: 1, ID: 1, Revision: 89}, true},
		"recovered from it":         {archive.Recovered, Member{ClusterID: 1, ID: 1, Revision: 100}, false},
		"recovered from another":    {archive.Recovered, Member{ClusterID: 1, ID: 2, Revision: 100}, true},
		"recovered on another disk": {archive.Recovered, Member{ClusterID: 1, ID: 1, Revision: 99}, true},
	} {
		h := archivedHistory
		h.descent = &archive.Descent{Cause: test.cause, Revision: 100}
		if got := withMember(t, h).Timeline(1).leavesOut(&test.member); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestTimelinesWhoseWritesAMemberLacks(t *testing.T) {
	tookOverAt := func(end uint64) *archive.Descent {
		return &archive.Descent{Cause: archive.Restored, Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: end}}
	}
	restored := history{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9, descent: tookOverAt(20)}
	unaware := &archive.Descent{Known: []archive.ID{5}}
	current := Member{ClusterID: 1, Timeline: 1, Index: 20, Applied: 20, Revision: 110}
	for name, test := range map[string]struct {
		histories []history
		member    Member
		want      archive.ID // a cluster; 0: none
	}{
		"up to date":                 {[]history{archivedHistory}, current, 0},
		"behind its own archive":     {[]history{archivedHistory}, Member{ClusterID: 1, Timeline: 1, Index: 15, Applied: 15, Revision: 105}, 1},
		"restored, and pruned since": {[]history{restored}, current, 2},
		"one side of a split brain": {
			[]history{archivedHistory, {id: 2, cluster: 2, from: 300, to: 400, revision: 1e9, descent: tookOverAt(15)}}, current, 2,
		},
		"a later saved snapshot":         {[]history{{cluster: 1, revision: 500}}, Member{ClusterID: 1, Revision: 105}, 1},
		"restored above all of it":       {[]history{archivedHistory}, Member{ClusterID: 2, Unserved: true, Revision: 1e9, Descent: tookOverAt(20)}, 0},
		"restored while it went on":      {[]history{archivedHistory}, Member{ClusterID: 2, Unserved: true, Revision: 1e9, Descent: tookOverAt(15)}, 1},
		"restored below its revision":    {[]history{archivedHistory}, Member{ClusterID: 2, Unserved: true, Revision: 105}, 1},
		"restored before it began":       {[]history{archivedHistory}, Member{ClusterID: 2, Unserved: true, Revision: 1e9, Descent: unaware}, 1},
		"lost before its first snapshot": {[]history{archivedHistory}, Member{ClusterID: 2, Revision: 1e9, Descent: unaware}, 1},
	} {
		var got archive.ID
		if lacks := catalogOf(t, test.histories...).Lacks(&test.member); len(lacks) > 0 {
			got = lacks[0].Cluster()
		}
		if got != test.want {
			t.Errorf("%s: got the cluster %s, want %s", name, got, test.want)
		}
	}
}

// These successors have not come from the member's timeline, but from the same store.
func TestSuccessorOnAnotherBranch(t *testing.T) {
	after := &archive.Descent{Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: 20}}
	beside := &archive.Descent{Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: 15}}
	for name, test := range map[string]struct {
		histories []history
		want      archive.ID
	}{
		"restored again": {[]history{
			archivedHistory,
			{id: 2, cluster: 1, from: 300, to: 400, revision: 1e9, descent: after},
			{id: 3, cluster: 3, from: 500, to: 600, revision: 2e9, descent: after},
		}, 3},
		"its archive was dropped": {[]history{archivedHistory, {id: 2, cluster: 1, from: 300, revision: 1e9, descent: beside, dropped: true}}, 1},
	} {
		c := catalogOf(t, test.histories...)
		if got := c.Successors(&Member{ClusterID: 1, Timeline: 2}); !slices.Equal(got, []*Timeline{c.Timeline(test.want)}) {
			t.Errorf("%s: got %v, want the timeline %s", name, got, test.want)
		}
	}
}
