// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// "latest" must not silently mean an older state when the location shows that a later one existed.
func TestLatestRejectsLaterBackupsThatCannotBeRestored(t *testing.T) {
	orphan := func(revision int64, at int) func(*Catalog) {
		f := walarchive.File{Before: walarchive.Begin(9, 10), After: walarchive.Position{Timeline: 9, Origin: 11, Index: 20}, Revision: revision, Time: minute(at)}
		return func(c *Catalog) { c.Files = append(c.Files, f) }
	}
	unreadable := func(name string, at int) func(*Catalog) {
		return func(c *Catalog) {
			c.Unread = []archive.Snapshot{{Name: name, Time: minute(at)}}
			c.Unusable = []error{io.ErrUnexpectedEOF}
		}
	}
	for name, test := range map[string]struct {
		withoutLog bool
		add        func(*Catalog)
		want       error
	}{
		"an earlier log without a snapshot":  {add: orphan(50, 50)},
		"a later log without a snapshot":     {add: orphan(50, 300), want: ErrNotCovered},
		"such a log with a higher revision":  {add: orphan(500, 50), want: ErrNotCovered},
		"an earlier unreadable snapshot":     {add: unreadable("150-1", 150)},
		"a later unreadable snapshot":        {add: unreadable("300-1", 300), want: ErrNotCovered},
		"a later one within the same second": {add: unreadable("100-2", 100), withoutLog: true, want: ErrNotCovered},
	} {
		c := catalogOf(t, history{id: 1, cluster: 1, from: 100, to: 200, revision: 100, dropped: test.withoutLog})
		test.add(c)
		if _, err := c.Latest(0); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

func TestPlanDoesNotGuess(t *testing.T) {
	first := history{id: 1, cluster: 1, from: 100, to: 200, revision: 100}
	tookOverAt := func(end uint64) *archive.Descent {
		return &archive.Descent{Cause: archive.Restored, Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: end}}
	}
	unaware := &archive.Descent{Cause: archive.Restored, Known: []archive.ID{5}}
	for name, test := range map[string]struct {
		histories []history
		at        Moment
		id        archive.ID
		want      string
	}{
		"an unknown timeline": {histories: []history{first}, id: 9, want: "no snapshot belongs to the timeline 9"},
		"a restore that did not know the other timeline": {
			histories: []history{first, {id: 2, cluster: 2, from: 300, to: 400, revision: 1e9, descent: unaware}},
			want:      "forked",
		},
		"a copy with a slow clock": {
			histories: []history{first, {id: 2, cluster: 2, from: 0, to: 50, revision: 1e9, descent: tookOverAt(15)}},
			at:        Moment{Revision: 1e9 + 5}, want: "may be a copy",
		},
		"a copy without a descent": {
			histories: []history{first, {id: 2, cluster: 2, from: 150, to: 400, revision: 1e9}},
			at:        Moment{Revision: 1e9 + 5}, want: "may be a copy",
		},
		"a time that two stores have": {
			histories: []history{{id: 1, cluster: 1, from: 100, revision: 100, dropped: true}, {id: 2, cluster: 2, from: 100, revision: 500, rows: 7, dropped: true}},
			at:        Moment{Time: minute(100)}, want: "several timelines contain",
		},
		"a time before the end of the predecessor": {
			histories: []history{first, {id: 2, cluster: 2, from: 50, revision: 1e9, descent: tookOverAt(20), dropped: true}},
			at:        Moment{Time: minute(50)}, want: "a clock was wrong",
		},
	} {
		if _, err := catalogOf(t, test.histories...).Plan(t.Context(), test.at, test.id); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want an error with %q", name, err, test.want)
		}
	}
}

// The second snapshot is stamped a little earlier than the first, as after a change of the leader.
func TestTimeBeforeTheFirstSnapshotButAfterTheSecond(t *testing.T) {
	c := catalogOf(t, history{id: 1, cluster: 1, from: 100, revision: 100, dropped: true})
	second := *c.Snapshots[0]
	second.RaftIndex += 10
	second.Time = minute(100).Add(-5 * time.Second)
	c = Of(walarchive.Contents{Snapshots: append(c.Snapshots, &second)}, c.now)
	if _, err := c.Plan(t.Context(), Moment{Time: minute(100).Add(-time.Second)}, 0); !errors.Is(err, ErrNotCovered) {
		t.Errorf("got %v, want %v", err, ErrNotCovered)
	}
}
