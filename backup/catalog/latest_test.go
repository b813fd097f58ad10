// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

func minute(n int) time.Time { return time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC) }

// history is a timeline with a snapshot at entry 10, and a file of the entries up to 20.
type history struct {
	id, cluster archive.ID
	from, to    int // minutes
	revision    int64
	descent     *archive.Descent
	rows        int // histories with the same number are of one store
	dropped     bool
}

func catalogOf(t *testing.T, histories ...history) *Catalog {
	c := &Catalog{now: minute(1000)}
	for _, o := range histories {
		m := &archive.Manifest{Name: fmt.Sprint(o.from, "-", o.cluster), Timeline: o.id}
		if err := json.Unmarshal(fmt.Appendf(nil, `{"lineage": {"writes": ["2 %08x"]}}`, o.rows), m); err != nil {
			t.Fatal(err)
		}
		m.Time = minute(o.from)
		m.ClusterID = o.cluster
		m.Descent = o.descent
		m.Resources = []archive.Resource{{Objects: 1}}
		m.RaftIndex = 10
		m.Revision = o.revision
		m.CompactRevision = o.revision - 1
		c.Snapshots = append(c.Snapshots, m)
		if o.id != 0 && !o.dropped {
			c.Files = append(c.Files, walarchive.File{
				Before: walarchive.Begin(o.id, 10), After: walarchive.Position{Timeline: o.id, Origin: 11, Index: 20}, Revision: o.revision + 10, Time: minute(o.to),
			})
		}
	}
	c.buildTree()
	return c
}

func TestLatest(t *testing.T) {
	restored := func(ends map[archive.ID]uint64) *archive.Descent {
		return &archive.Descent{Cause: archive.Restored, Parent: archive.Parent{Timeline: 1}, Ends: ends}
	}
	first := history{id: 1, cluster: 1, from: 100, to: 200, revision: 100}
	after := restored(map[archive.ID]uint64{1: 20})
	beside := restored(map[archive.ID]uint64{1: 15})
	for name, test := range map[string]struct {
		others []history
		want   archive.ID // a cluster; 0: refused
		why    string
	}{
		"alone":                      {want: 1},
		"restored":                   {others: []history{{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9, descent: after}}, want: 2},
		"restored with a slow clock": {others: []history{{id: 2, cluster: 2, from: 0, to: 50, revision: 1e9, descent: after, rows: 7}}, want: 2},
		"restored beside it":         {others: []history{{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9, descent: beside}}, why: "forked"},
		"a fork that is settled":     {others: []history{{id: 2, cluster: 2, from: 300, revision: 1e9, descent: beside, dropped: true}}, want: 1},
		"restored, and no file yet":  {others: []history{{id: 2, cluster: 2, from: 300, revision: 1e9, descent: after, dropped: true}}, want: 2},
		"restored twice": {others: []history{
			{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9, descent: after},
			{id: 3, cluster: 3, from: 500, to: 600, revision: 2e9, descent: restored(map[archive.ID]uint64{2: 20})},
		}, want: 3},
		"a clone":                     {others: []history{{id: 2, cluster: archive.ID(2).AsClone(), from: 300, to: 400, revision: 1e9}}, want: 1},
		"a saved snapshot of a clone": {others: []history{{cluster: archive.ID(2).AsClone(), from: 300, revision: 1e9}}, want: 1},
		"restored by 0.1.0":           {others: []history{{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9}}, want: 2},
		"a copy by 0.1.0":             {others: []history{{id: 2, cluster: 2, from: 150, to: 400, revision: 1e9}}, why: "forked"},
		"a copy without a log":        {others: []history{{cluster: 2, from: 150, revision: 1e9}}, why: "forked"},
		"begun anew":                  {others: []history{{id: 2, cluster: 1, from: 300, to: 400, revision: 500, rows: 7}}, why: "different store"},
	} {
		got, err := catalogOf(t, append([]history{first}, test.others...)...).Latest(0)
		refused := errors.Is(err, ErrAmbiguous) && strings.Contains(err.Error(), test.why)
		found := err == nil && got.Cluster() == test.want
		switch {
		case test.want == 0 && !refused:
			t.Errorf("%s: got %v and %v, want a refusal with %q", name, got, err, test.why)
		case test.want != 0 && !found:
			t.Errorf("%s: got %v and %v, want the cluster %s", name, got, err, test.want)
		}
	}
}

// TestCopyNeedsItsName asks for a revision that only the younger side of a fork has, and for one of the older side.
func TestCopyNeedsItsName(t *testing.T) {
	beside := &archive.Descent{Cause: archive.Restored, Parent: archive.Parent{Timeline: 1}, Ends: map[archive.ID]uint64{1: 15}}
	c := catalogOf(t, history{id: 1, cluster: 1, from: 100, to: 200, revision: 100}, history{id: 2, cluster: 2, from: 300, to: 400, revision: 1e9, descent: beside})
	for _, test := range []struct {
		revision int64
		id       archive.ID
		want     error
	}{{105, 0, nil}, {1e9 + 5, 0, ErrAmbiguous}, {1e9 + 5, 2, nil}} {
		if _, err := c.Plan(t.Context(), Moment{Revision: test.revision}, test.id); !errors.Is(err, test.want) {
			t.Errorf("rev:%d of the timeline %s: got %v, want %v", test.revision, test.id, err, test.want)
		}
	}
}
