// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// Timeline is one history of one cluster's store. As in PostgreSQL, each restore begins a new one.
type Timeline struct {
	// ID is 0 for snapshots that name no timeline: a person has saved them, or a cluster without WAL archiving.
	ID archive.ID
	// Parent is the timeline from which the store has come. It is nil if the location has none.
	Parent *Timeline
	// Descent is nil if no snapshot states it. The parent is then told by the rows that the snapshots share.
	Descent *archive.Descent
	// Snapshots and Files are in the order of the WAL. There is at least one snapshot.
	Snapshots []*archive.Manifest
	Files     walarchive.Files

	periods []*walarchive.Period // in the order of the WAL
}

// Newest returns the last snapshot.
func (t *Timeline) Newest() *archive.Manifest { return t.Snapshots[len(t.Snapshots)-1] }

// Cluster returns the id of the timeline's cluster.
func (t *Timeline) Cluster() archive.ID { return t.Newest().ClusterID }

// Cause says how the timeline began. It is empty if that is not known.
func (t *Timeline) Cause() archive.Cause {
	switch {
	case t.Descent != nil:
		return t.Descent.Cause
	case t.Cluster().IsClone():
		return archive.Cloned
	}
	return ""
}

// Members returns the names of the members in the last snapshot.
func (t *Timeline) Members() (names []string) {
	for _, m := range t.Newest().Members {
		names = append(names, cmp.Or(m.Name, m.ID.String()))
	}
	slices.Sort(names)
	return names
}

// End returns the last entry of which the location has a trace, whether or not it can be restored.
func (t *Timeline) End() walarchive.Edge {
	end := ChoiceOf(t.Newest()).Edge
	for _, f := range t.Files {
		if f.Last() >= end.Index {
			end = walarchive.Edge{Index: f.Last(), Revision: max(f.Revision, end.Revision), Time: f.Time}
		}
	}
	return end
}

// began returns the time of the first snapshot.
func (t *Timeline) began() time.Time { return t.Snapshots[0].Time }

// IsEmpty says whether the store never had a key. An empty store has revision 1, and 0 is unknown.
func (t *Timeline) IsEmpty() bool {
	return !slices.ContainsFunc(t.Snapshots, func(m *archive.Manifest) bool { return m.Objects() > 0 }) &&
		!slices.ContainsFunc(t.Files, func(f walarchive.File) bool { return f.Revision != 1 })
}

// tookOver returns the last entry that another timeline had stored when this one began, if this one has noted it.
func (t *Timeline) tookOver(other *Timeline) (end uint64, noted bool) {
	if t.Descent != nil && other.ID != 0 {
		end, noted = t.Descent.Ends[other.ID]
	}
	return end, noted
}

// Related says whether two timelines have grown out of one store.
func (t *Timeline) Related(other *Timeline) bool {
	if t.root() == other.root() {
		return true
	}
	return t.RootID() != 0 && t.RootID() == other.RootID()
}

// RootID returns the first timeline of the store, whose backups may be gone. It is 0 if that is not known.
func (t *Timeline) RootID() archive.ID {
	root := t.root()
	if root.Descent != nil && root.Descent.Root != 0 {
		return root.Descent.Root
	}
	return root.ID
}

func (t *Timeline) root() *Timeline {
	for t.Parent != nil {
		t = t.Parent
	}
	return t
}

// Timeline returns the timeline with an id, or nil.
func (c *Catalog) Timeline(id archive.ID) *Timeline {
	for _, t := range c.Timelines {
		if t.ID == id && id != 0 {
			return t
		}
	}
	return nil
}

// TimelineOf returns the timeline that has the state of a snapshot, or nil.
func (c *Catalog) TimelineOf(m *archive.Manifest) *Timeline {
	for _, t := range c.Timelines {
		if slices.ContainsFunc(t.Snapshots, func(own *archive.Manifest) bool { return own.Name == m.Name }) || t.has(m) {
			return t
		}
	}
	return c.Timeline(m.Timeline)
}

// has says whether the WAL archive of a timeline leads through the state of a snapshot that names no timeline.
func (t *Timeline) has(m *archive.Manifest) bool {
	if t.ID == 0 || t.Cluster() != m.ClusterID {
		return false
	}
	inPeriod := slices.ContainsFunc(t.periods, func(p *walarchive.Period) bool {
		return covers(p, Moment{Index: m.RaftIndex}) && covers(p, Moment{Revision: m.Revision})
	})
	return inPeriod && slices.ContainsFunc(t.Snapshots, func(own *archive.Manifest) bool { return sameStore(own, m) })
}

// sameStore says whether the rows of two snapshots allow that the one has grown out of the other.
func sameStore(a, b *archive.Manifest) bool { return a.Supersedes(b) || b.Supersedes(a) }

func periodsOf(timelines []*Timeline) (all []*walarchive.Period) {
	for _, t := range timelines {
		all = append(all, t.periods...)
	}
	return all
}

// buildTree sorts the snapshots and the files into timelines, and finds their parents.
func (c *Catalog) buildTree() {
	periods := c.Periods()
	slices.SortStableFunc(periods, func(a, b walarchive.Period) int { return cmp.Compare(a.From().Index, b.From().Index) })
	for i, p := range periods {
		if p.Timeline() == 0 {
			continue
		}
		t := c.Timeline(p.Timeline())
		if t == nil {
			t = &Timeline{ID: p.Timeline(), Files: c.Files.Of(p.Timeline())}
			c.Timelines = append(c.Timelines, t)
		}
		t.Snapshots = append(t.Snapshots, p.Snapshots...)
		t.periods = append(t.periods, &periods[i])
	}
	for _, m := range c.Snapshots {
		if m.Timeline == 0 && !slices.ContainsFunc(c.Timelines, func(t *Timeline) bool { return t.has(m) }) {
			c.addUnlogged(m)
		}
	}
	for _, t := range c.Timelines {
		t.Descent = walarchive.DescentOf(t.Snapshots)
	}
	slices.SortStableFunc(c.Timelines, func(a, b *Timeline) int { return a.began().Compare(b.began()) })
	for _, t := range c.Timelines {
		if t.Descent == nil {
			continue
		}
		if parent := c.statedParent(t.Descent.Parent); parent != nil && parent.root() != t {
			t.Parent = parent
		}
	}
	for i, t := range c.Timelines {
		for _, logged := range slices.Backward(c.Timelines) { // its own log comes before an ancestor with the same rows
			if t.Parent == nil && logged.root() != t && t.isAheadOf(logged) {
				t.Parent = logged
			}
		}
		for j, earlier := range slices.Backward(c.Timelines) {
			if t.Parent != nil {
				break
			}
			beganBefore := j < i || t.wasSavedAfter(earlier)
			if beganBefore && earlier.root() != t && t.sharesRows(earlier) {
				t.Parent = earlier
			}
		}
	}
}

// addUnlogged adds a snapshot to the last ones of its store. The snapshots come in the order of their times.
func (c *Catalog) addUnlogged(m *archive.Manifest) {
	period := &walarchive.Period{Snapshots: []*archive.Manifest{m}}
	for _, t := range slices.Backward(c.Timelines) {
		if t.ID == 0 && t.Cluster() == m.ClusterID && m.Supersedes(t.Newest()) {
			t.Snapshots = append(t.Snapshots, m)
			t.periods = append(t.periods, period)
			return
		}
	}
	c.Timelines = append(c.Timelines, &Timeline{Snapshots: period.Snapshots, periods: []*walarchive.Period{period}})
}

// statedParent returns the timeline that a descent names, or nil.
func (c *Catalog) statedParent(from archive.Parent) *Timeline {
	if from.Timeline != 0 {
		return c.Timeline(from.Timeline)
	}
	for _, other := range c.Timelines {
		if other.Cluster() == from.ClusterID && slices.ContainsFunc(other.Snapshots, func(m *archive.Manifest) bool {
			return m.RaftIndex == from.Index && m.Revision == from.Revision
		}) {
			return other
		}
	}
	return nil
}

// isAheadOf says whether a person has saved the snapshots of t when the WAL archive of a timeline had not got that far.
// As for has, the archive vouches for them even if the timeline's snapshots are too old to share a row.
func (t *Timeline) isAheadOf(logged *Timeline) bool {
	if t.ID != 0 || logged.ID == 0 || t.Cluster() != logged.Cluster() {
		return false
	}
	m := t.Snapshots[0]
	end := logged.End()
	if m.RaftIndex <= end.Index || m.Time.Add(time.Second).Before(end.Time) {
		return false
	}
	writes := m.Revision - end.Revision // an entry adds at most one
	return 0 <= writes && writes <= int64(m.RaftIndex-end.Index) && sameStore(m, logged.Newest())
}

// wasSavedAfter says whether a person has saved the snapshots of t after a timeline of their cluster began, whatever
// the clocks say.
func (t *Timeline) wasSavedAfter(logged *Timeline) bool {
	if t.ID != 0 || logged.ID == 0 {
		return false
	}
	m := t.Snapshots[0]
	first := logged.Snapshots[0]
	return m.ClusterID == first.ClusterID && m.RaftIndex >= first.RaftIndex && m.Revision >= first.Revision
}

// sharesRows says whether the oldest rows of the snapshots show one store in two timelines. The snapshots that are
// nearest in time have the most rows in common. Each store begins empty, so that proves nothing.
func (t *Timeline) sharesRows(earlier *Timeline) bool {
	nearest := earlier.Snapshots[0]
	for _, m := range earlier.Snapshots {
		if !m.Time.After(t.began()) || nearest.Objects() == 0 {
			nearest = m
		}
	}
	if nearest.Objects() == 0 {
		return false
	}
	return slices.ContainsFunc(t.Snapshots, func(m *archive.Manifest) bool { return m.Objects() > 0 && sameStore(m, nearest) })
}
