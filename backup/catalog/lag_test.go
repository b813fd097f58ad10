// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/backup/archive"
)

// archivedHistory ends with revision 110 at minute 200.
func TestLatestInALocationThatIsNotShared(t *testing.T) {
	for name, test := range map[string]struct {
		lag     *Lag
		refused bool
	}{
		"no note":                                {},
		"the cluster has gone on":                {&Lag{Revision: 150, Time: minute(300)}, true},
		"the same, with a slow clock":            {&Lag{Revision: 150, Time: minute(0)}, true},
		"the member stopped before other writes": {&Lag{Revision: 110, Time: minute(300)}, true},
		"an idle cluster has archived since":     {&Lag{Revision: 110, Time: minute(150)}, false},
		"the backups have passed the note":       {&Lag{Revision: 105, Time: minute(300)}, false},
	} {
		c := catalogOf(t, archivedHistory)
		c.Lag = test.lag
		for _, id := range []archive.ID{0, archivedHistory.id} {
			_, planErr := c.Plan(t.Context(), Moment{}, id)
			_, windowErr := c.Window(nil, Moment{}, id)
			if (planErr != nil) != test.refused || (windowErr != nil) != test.refused {
				t.Errorf("%s, with the timeline %s: got %v and %v", name, id, planErr, windowErr)
			}
		}
	}
}

func TestRefusalOffersTheStaleState(t *testing.T) {
	c := catalogOf(t, archivedHistory)
	c.Lag = &Lag{Member: "n1", Leader: "n2", Revision: 150, Time: minute(300)}
	_, err := c.Plan(t.Context(), Moment{}, 0)
	offer, ok := errors.AsType[*OfferError](err)
	if !ok {
		t.Fatalf("got %v, want an offer", err)
	}
	for _, want := range []string{"rev:110", "rev:150", `"n2"`, "snapshot ls", "keelsonctl recover", "--timeline 1 --at entry:20"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the refusal lacks %q: %v", want, err)
		}
	}
	choice := offer.Choices[0]
	_, err = c.Plan(t.Context(), Moment{Index: choice.Index}, choice.Timeline)
	noError(t, err)
	if highest := c.Highest(); highest != 150 {
		t.Errorf("a restored store would continue above %d, but clients have seen 150", highest)
	}
}

func TestNoteIsNotAboutASucceededTimeline(t *testing.T) {
	after := &archive.Descent{Cause: archive.Restored, Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: 20}}
	c := catalogOf(t, archivedHistory, history{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9, descent: after})
	c.Lag = &Lag{Revision: 2e9, Time: minute(500)}
	_, err := c.Latest(1)
	noError(t, err)
	if _, err := c.Latest(2); err == nil {
		t.Error("the end of the restored cluster is not refused")
	}
}

// A member that has never led has only the note. It must not take its cluster for a new one.
func TestLocationWithOnlyANote(t *testing.T) {
	l := newTestLocation(t)
	for revision, hasBackups := range map[int64]bool{1: false, 53: true} {
		noError(t, Lag{Revision: revision, Time: minute(100)}.Store(t.Context(), l.open()))
		c, err := Read(t.Context(), l.open(), readAt)
		noError(t, err)
		if got := c.AnyBackup(); (got != "") != hasBackups {
			t.Errorf("with a note of revision %d, the location has %q", revision, got)
		}
	}
	if _, _, err := l.latest(); err == nil || !strings.Contains(err.Error(), "do not share") {
		t.Errorf("got %v", err)
	}
}

func TestCorruptNoteCounts(t *testing.T) {
	l := newTestLocation(t)
	want := l.save(newTestStore(t).objects(3, "old"), 1, minute(100))
	note := filepath.Join(l.dir, lagName)
	noError(t, os.WriteFile(note, []byte(`{"member": "n`), 0o600))
	if _, _, err := l.latest(); err == nil || !strings.Contains(err.Error(), "remove that file") {
		t.Errorf("got %v", err)
	}
	noError(t, os.Remove(note))
	l.wantLatest(want)
}
