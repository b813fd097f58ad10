// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"slices"
	"time"

	"keelson.io/keelson/sqlstore/archive"
)

// Member is what a data directory says of its member. Its start and "keelsonctl recover" compare that with a catalog.
type Member struct {
	ClusterID, ID archive.ID
	// Timeline is the store's, or 0. Descent may be nil.
	Timeline archive.ID
	Descent  *archive.Descent
	// Index is the last entry of the log. Revision is that of the store, which has the entries up to Applied.
	Index, Applied uint64
	Revision       int64
}

// MemberOf returns a Member with the timeline and the descent that a store has as texts.
func MemberOf(cluster, id archive.ID, timeline, descent string) *Member {
	m := &Member{ClusterID: cluster, ID: id, Descent: archive.ParseDescent(descent, cluster)}
	if m.Timeline.UnmarshalText([]byte(timeline)) != nil {
		m.Timeline = 0
	}
	return m
}

// IDs returns the ids of all timelines that have a snapshot or a file.
func (c *Catalog) IDs() []archive.ID {
	ids := c.Files.Timelines()
	for _, t := range c.Timelines {
		if t.ID != 0 && !slices.Contains(ids, t.ID) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// Began returns the time at which a timeline began, by the clock of its first leader. It is zero if that clock was
// behind the backups.
func (t *Timeline) Began() time.Time {
	if t.Descent != nil {
		return t.Descent.Began
	}
	return t.began()
}

// lists says whether a timeline is of a member's cluster, and has had that member.
func (t *Timeline) lists(m *Member) bool {
	return t.Cluster() == m.ClusterID && slices.ContainsFunc(t.Snapshots, func(s *archive.Manifest) bool {
		return slices.ContainsFunc(s.Members, func(listed archive.Member) bool { return listed.ID == m.ID })
	})
}

// Own returns the id of the last timeline that a member was on, or 0. A recovery ends the store's timeline, and a store
// lacks one that began while it was down.
func (c *Catalog) Own(m *Member) archive.ID {
	if m.Timeline != 0 {
		return m.Timeline
	}
	if m.Descent != nil && m.Descent.Timeline != 0 {
		return m.Descent.Timeline
	}
	for _, t := range slices.Backward(c.Timelines) {
		if t.ID != 0 && t.lists(m) {
			return t.ID
		}
	}
	return 0
}

// line returns a timeline and its ancestors that came after another one. It is empty if t has not come from that one.
func (t *Timeline) line(from archive.ID) (line []*Timeline) {
	for ; t != nil && t.ID != from; t = t.Parent {
		line = append(line, t)
		if t.Parent != nil && t.Parent.ID == from {
			return line
		}
		if d := t.Descent; d != nil && (d.Parent.Timeline == from || d.Ends[from] != 0) {
			return line
		}
	}
	return nil
}

// leavesOut says whether a timeline goes on without a member: in another cluster, or after a recovery of another member
// or another disk. A recovery raises the revision, and an entry adds at most one.
func (t *Timeline) leavesOut(m *Member) bool {
	if t.Cluster() != m.ClusterID {
		return true
	}
	unapplied := int64(max(m.Index, m.Applied) - m.Applied)
	return t.Cause() == archive.Recovered && (!t.lists(m) || m.Revision+unapplied < t.Descent.Revision)
}

// isNewTo says whether a timeline is known to have begun after a member's store was made, or had begun its own.
func (t *Timeline) isNewTo(m *Member) bool {
	d := m.Descent
	return d != nil && (d.Known != nil || d.Timeline != 0) && !slices.Contains(d.Known, t.ID)
}

// continues says whether a timeline is a member's own, or has come from that one with the member.
func (t *Timeline) continues(m *Member, own archive.ID) bool {
	line := t.line(own)
	return own != 0 && (t.ID == own || line != nil && !slices.ContainsFunc(line, func(t *Timeline) bool { return t.leavesOut(m) }))
}

// Successors returns the timelines that have taken the place of a member's cluster. A clone is none, and neither is a
// timeline beside which the member's own has gone on.
func (c *Catalog) Successors(m *Member) (all []*Timeline) {
	c = c.Logged()
	own, heads := c.Own(m), c.Heads()
	if slices.ContainsFunc(heads, func(t *Timeline) bool { return t.continues(m, own) }) {
		return nil
	}
	for _, t := range heads {
		var succeeds bool
		switch mine := c.Timeline(own); {
		case t.Cluster().IsClone():
		case own != 0 && t.line(own) != nil:
			succeeds = true
		case mine != nil:
			succeeds = t.leavesOut(m) && t.Related(mine)
		default: // it has not run yet, or was lost before its first snapshot
			succeeds = t.leavesOut(m) && t.isNewTo(m)
		}
		if succeeds {
			all = append(all, t)
		}
	}
	return all
}

// Ahead returns a timeline of a member's own cluster that has writes beyond the member's log, or nil. A store whose
// revision was raised above them has given them up.
func (c *Catalog) Ahead(m *Member) *Timeline {
	own := c.Own(m)
	for _, t := range slices.Backward(c.Timelines) {
		end := t.End()
		raised := t.ID == 0 && end.Revision-m.Revision > int64(end.Index-m.Applied) // saved from a successor
		if t.continues(m, own) && end.Index > m.Index && end.Revision > m.Revision && !raised {
			return t
		}
	}
	return nil
}
