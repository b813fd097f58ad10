// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// Member is what a data directory says of its member. Its start and "keelsonctl recover" compare that with a catalog.
type Member struct {
	ClusterID, ID archive.ID
	// Timeline is the store's, or 0. Descent may be nil.
	Timeline archive.ID
	Descent  *archive.Descent
	// Index is the last entry of the WAL. Revision is that of the store, which has the entries up to Applied.
	Index, Applied uint64
	Revision       int64
	// Unserved says that a command has made the directory, and that it has not seen an election since.
	Unserved bool
	// Beside names the clusters beside which this one has had a leader. Releases without that record have noted the
	// last time at which the member had one, which is ServedUntil.
	Beside      []archive.ID
	ServedUntil time.Time
}

// Stored is what a store says of itself.
type Stored struct {
	Timeline, Descent string
	Applied, Term     uint64
	Revision          int64
}

// MemberOf returns the member with a store, and with a WAL that ends at an index.
func MemberOf(cluster, id archive.ID, index uint64, s Stored) *Member {
	m := &Member{ClusterID: cluster, ID: id, Descent: archive.ParseDescent(s.Descent, cluster), Index: index, Applied: s.Applied, Revision: s.Revision}
	m.Timeline = archive.TimelineID(s.Timeline)
	// Each leader writes an entry, and none leads in term 1. etcdutl's directories begin like those of a restore.
	restored := s.Term == 1 && s.Revision > 1 && index <= s.Applied
	recovered := m.Descent != nil && index == m.Descent.Index
	m.Unserved = restored || recovered
	return m
}

// Recovery returns that of the member's descent, or 0.
func (m *Member) Recovery() archive.ID {
	if m.Descent == nil {
		return 0
	}
	return m.Descent.Recovery
}

// WentOnBeside says whether a member's cluster is recorded to have had a leader while another one served.
func (m *Member) WentOnBeside(other Side) bool {
	if m.Unserved {
		return false
	}
	servedSince := !other.Began.IsZero() && m.ServedUntil.After(other.Began)
	return servedSince || slices.Contains(m.Beside, other.ID)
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
	recovered := m.Descent != nil && m.Descent.Cause == archive.Recovered
	for _, t := range slices.Backward(c.Timelines) {
		sameRecovery := t.Descent != nil && t.Descent.Recovery == m.Recovery()
		if recovered && !sameRecovery { // it has the ids of the member, and was left behind
			continue
		}
		if t.ID != 0 && t.lists(m) && m.mayHaveBeenOn(t) {
			return t.ID
		}
	}
	return 0
}

// mayHaveBeenOn tells a member of a timeline from one that etcdutl has given the same ids. The revision of that one
// may be higher than the entries since the last snapshot could make it.
func (m *Member) mayHaveBeenOn(t *Timeline) bool {
	last := t.Newest()
	entries := max(m.Applied, last.RaftIndex) - last.RaftIndex
	return m.Revision <= last.Revision+int64(entries)
}

// pathFrom returns a timeline and its ancestors that came after another one. It is empty if t has not come from that
// one.
func (t *Timeline) pathFrom(from archive.ID) (line []*Timeline) {
	for ; t != nil && t.ID != from; t = t.Parent {
		line = append(line, t)
		if t.Parent != nil && t.Parent.ID == from {
			return line
		}
		if t.Descent == nil {
			continue
		}
		if t.Descent.Parent.Timeline == from || t.Descent.Ends[from] != 0 {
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
	if t.Cause() == archive.Founded { // etcdutl keeps all ids if it gets the same names and token
		return m.cannotReach(ChoiceOf(t.Snapshots[0]).Edge)
	}
	if t.Cause() != archive.Recovered {
		return false
	}
	unapplied := int64(max(m.Index, m.Applied) - m.Applied)
	return !t.lists(m) || m.Revision+unapplied < t.Descent.Revision
}

// cannotReach says whether a point has a higher revision than the entries up to it could give to a member's store.
func (m *Member) cannotReach(point walarchive.Edge) bool {
	entries := max(point.Index, m.Applied) - m.Applied
	return point.Revision > m.Revision+int64(entries)
}

// isNewTo says whether a timeline is known to have begun after a member's store was made, or had begun its own.
func (t *Timeline) isNewTo(m *Member) bool {
	d := m.Descent
	switch {
	case d == nil, d.Knows(t.ID):
		return false
	case d.Known != nil, d.Timeline != 0:
		return true
	}
	return d.Ends != nil && t.End().Revision > m.Revision // the command has not read the location
}

// continues says whether a timeline is a member's own, or has come from that one with the member.
func (t *Timeline) continues(m *Member, own archive.ID) bool {
	if own == 0 {
		return false
	}
	if t.ID == own {
		return true
	}
	line := t.pathFrom(own)
	return line != nil && !slices.ContainsFunc(line, func(t *Timeline) bool { return t.leavesOut(m) })
}

// overtakes says whether a timeline has gone beyond what the command that made a directory has recorded, or has
// revisions that the directory would use again.
func (t *Timeline) overtakes(m *Member) bool {
	end := t.End()
	if d := m.Descent; d != nil {
		recorded, known := d.Ends[t.ID]
		parent := d.Index != 0 && t.Cluster() == m.ClusterID // of a recovery, whether or not that knew it
		takenOver := known || parent
		if takenOver && end.Index > recorded {
			return true
		}
	}
	return end.Revision > m.Revision
}

// Successors returns the timelines that have served in place of a member's cluster. A clone is none, and neither is a
// timeline beside which the member's own has stored an entry.
func (c *Catalog) Successors(m *Member) (all []*Timeline) {
	c = c.Logged()
	own := c.Own(m)
	heads := c.Heads()
	if slices.ContainsFunc(heads, func(t *Timeline) bool { return t.continues(m, own) }) {
		return nil
	}
	for _, t := range heads {
		var succeeds bool
		switch mine := c.Timeline(own); {
		case t.Cluster().IsClone(), m.ClusterID.IsClone():
		case own != 0 && t.pathFrom(own) != nil:
			succeeds = true
		case mine != nil:
			if t.Related(mine) {
				succeeds = t.leavesOut(m) || c.Dropped(m)
			}
		case m.Unserved:
			succeeds = t.isNewTo(m) || t.overtakes(m)
		default: // it was lost before its first snapshot
			succeeds = t.leavesOut(m) && t.isNewTo(m)
		}
		if succeeds {
			all = append(all, t)
		}
	}
	return all
}

// Beside names all other clusters of the location, if none has succeeded a member's own. That one has then gone on
// beside them, or has come after them.
func (c *Catalog) Beside(m *Member) (names []archive.ID) {
	c = c.Logged()
	own := c.Own(m)
	heads := c.Heads()
	if !slices.ContainsFunc(heads, func(t *Timeline) bool { return t.continues(m, own) }) {
		return nil
	}
	for _, t := range c.Timelines {
		if !t.continues(m, own) {
			names = append(names, m.SideOf(t).ID)
		}
	}
	return names
}

// Dropped says whether a member's timeline has snapshots and no WAL archive. That is how a person chooses the other
// side. A catalog of ReadRecent can't tell.
func (c *Catalog) Dropped(m *Member) bool {
	mine := c.Timeline(c.Own(m))
	return mine != nil && len(mine.Files) == 0
}

// Ahead returns a timeline of a member's own cluster that has writes beyond the member's WAL, or nil. A store whose
// revision was raised above them has given them up. A fork beside which the cluster has gone on is another machine's.
func (c *Catalog) Ahead(m *Member) *Timeline {
	own := c.Own(m)
	for _, t := range slices.Backward(c.Timelines) {
		end := t.End()
		later := end.Index > m.Index && end.Revision > m.Revision
		raised := t.ID == 0 && m.cannotReach(end) // saved from a successor
		foreign := t.ID != own && t.Cause() == archive.Forked && m.WentOnBeside(m.SideOf(t))
		if t.continues(m, own) && later && !raised && !foreign {
			return t
		}
	}
	return nil
}

// Lacks returns the timelines whose stored writes are given up if a member goes on alone: its successors, its own if
// that is ahead, and the other side of a split brain.
func (c *Catalog) Lacks(m *Member) []*Timeline {
	all := c.Successors(m)
	logged := c.Logged()
	if ahead := c.Ahead(m); ahead != nil {
		all = append(all, ahead)
	}
	mine := logged.Timeline(c.Own(m))
	switch {
	case len(all) > 0:
		return all
	case mine == nil:
		return slices.DeleteFunc(c.Heads(), func(t *Timeline) bool { return !c.isLater(t, m) })
	}
	return slices.DeleteFunc(logged.Heads(), func(t *Timeline) bool { return !t.Related(mine) || t.continues(m, mine.ID) })
}

// isLater says whether a timeline has grown out of a member's store, and beyond it. Snapshots alone can show that.
func (c *Catalog) isLater(t *Timeline, m *Member) bool {
	end := t.End()
	beyondLog := end.Index > m.Index || m.cannotReach(end)
	ofStore := slices.ContainsFunc(c.Timelines, func(own *Timeline) bool { return own.Cluster() == m.ClusterID && own.Related(t) })
	return ofStore && beyondLog && end.Revision > m.Revision
}
