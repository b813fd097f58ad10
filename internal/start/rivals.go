// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"cmp"
	"slices"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/sqlstore/archive"
)

// # When a member with data waits
//
// This file has the rules, in the order of the package's table. catalog.Successors and catalog.Ahead read the records
// of the backup location for them.

func (f *Facts) withData() Decision {
	me := &f.Data.Process
	own := slices.DeleteFunc(slices.Clone(f.Peers), func(p Process) bool { return !me.sameCluster(&p) })
	if slices.ContainsFunc(own, func(p Process) bool { return p.Serves }) {
		return Decision{Do: Open}
	}
	c := f.backups()
	cluster := f.cluster(own)
	if slices.ContainsFunc(f.Peers, func(p Process) bool { return me.isRemovedBy(&p, cluster) }) {
		return Decision{Do: Leave}
	}
	seen := catalog.MergeSides(f.Data.Seen, me.replacing(f.Peers, cluster))
	seen = slices.DeleteFunc(seen, f.defers)
	if f.Settings.StoresLog() && f.Location.Catalog == nil && f.Location.Err == nil {
		return Decision{Do: Wait, Cause: LocationIsSlow, Brief: true, Seen: seen}
	}
	d := f.amongClusters(c, cluster, seen)
	if d.Do == Open {
		d = f.amongStarting(cluster)
	}
	if d.Do == Open {
		d = f.behindBackups(c, cluster, own)
	}
	d.Seen = seen
	return d
}

// backups returns what the location has. It is empty if the location does not count, or has not answered.
func (f *Facts) backups() *catalog.Catalog { return cmp.Or(f.Location.Catalog, new(catalog.Catalog)) }

// outrun names the peers' clusters that have recorded an earlier end of this one's WAL archive. So it has gone on
// beside them, also if they have stored nothing. That no longer counts once another one has succeeded it.
func (f *Facts) outrun() (names []archive.ID) {
	c := f.backups().Logged()
	me := f.Data
	own := c.Timeline(c.Own(me.Stored))
	if own == nil {
		return nil
	}
	for _, p := range f.Peers {
		end := p.Ends[own.ID] // 0 if its command did not know the timeline
		beyond := end != 0 && own.End().Index > end
		if beyond && me.isRival(&p) && slices.Contains(c.Heads(), own) {
			names = append(names, p.nameFor(me.Stored))
		}
	}
	return names
}

// cluster returns the member with what its peers and the location have recorded: it may have missed entries.
func (f *Facts) cluster(own []Process) *catalog.Member {
	m := *f.Data.Stored
	m.Beside = slices.Concat(f.Data.Beside, f.backups().Beside(&m), f.outrun())
	for _, p := range own {
		m.Unserved = m.Unserved && p.Unserved
		m.Beside = slices.Concat(m.Beside, p.Beside)
	}
	return &m
}

// defers says whether a side waits for this member's cluster, of which its backups tell. One of the two must start.
func (f *Facts) defers(other catalog.Side) bool {
	me := f.Data
	return slices.ContainsFunc(f.Peers, func(p Process) bool {
		return p.WaitsFor == cmp.Or(me.Recovery, me.ClusterID) && p.nameFor(me.Stored) == other.ID
	})
}

// nameFor returns the id by which a member knows the cluster of a peer.
func (me *Process) nameFor(m *catalog.Member) archive.ID {
	return m.Name(me.Recovery, me.ClusterID, me.MemberID)
}

// amongClusters makes a member wait for the clusters that have served in place of its own.
func (f *Facts) amongClusters(c *catalog.Catalog, m *catalog.Member, seen []catalog.Side) Decision {
	var stored []catalog.Side
	for _, t := range c.Successors(m) {
		stored = append(stored, c.WholeSide(m, t))
	}
	settled := len(stored) > 0 && c.Dropped(m) // a person has chosen the other side
	for _, other := range slices.Backward(catalog.MergeSides(seen, stored)) {
		inBackups := other.Timeline != 0
		above := other.Revision > m.Revision
		overruled := f.Settings.Overruled.Has(other)
		reuses := inBackups && above
		wentOn := m.WentOnBeside(other) && !settled
		// A directory also waits for its parent, but only until its own cluster has served.
		counts := inBackups || other.Succeeds || m.Unserved
		disregarded := overruled && !reuses
		if wentOn || disregarded || !counts {
			continue
		}
		d := Decision{Do: Wait, Cause: Succeeded, Yields: true, Other: other, Ways: []Way{JoinOther, RecoverThis}}
		if inBackups {
			d.Ways = []Way{JoinOther, RestoreOne, RecoverThis}
			d.WaitsFor = other.ID
		}
		switch byEtcdutl := m.Unserved && !f.Data.Made && m.Descent == nil; {
		case reuses && overruled, reuses && byEtcdutl:
			d.Cause = Reuses
		case m.Unserved && !above:
			d.Cause = Overtaken
		}
		return d
	}
	return Decision{Do: Open}
}

// amongStarting keeps two clusters from beginning together, if one of them has never served. Each member answers before
// it asks, so at least one sees the other. The one that ranks lower yields, and the other waits to hear that.
func (f *Facts) amongStarting(m *catalog.Member) Decision {
	me := &f.Data.Process
	d := Decision{Do: Open}
	for _, p := range f.Peers {
		other := p.Side(p.nameFor(m))
		bothServed := !m.Unserved && !p.Unserved
		if !me.isRival(&p) || bothServed || f.Settings.Overruled.Has(other) {
			continue
		}
		ranksLower := me.Unserved && (!p.Unserved || p.outranks(me)) // by what both tell
		mayReplace := m.Unserved || p.Revision > me.Revision
		switch {
		case mayReplace && p.mayServe(f.Peers):
			return Decision{Do: Wait, Cause: RivalElects, Other: other, Yields: true}
		case p.Phase == Deciding && ranksLower:
			return Decision{Do: Wait, Cause: RivalStarts, Other: other, Brief: true, Yields: true}
		case p.Phase == Deciding && !p.Yields:
			d = Decision{Do: Wait, Cause: RivalStarts, Other: other, Brief: true}
		}
	}
	return d
}

// behindBackups makes a member wait whose disk may have been set back.
func (f *Facts) behindBackups(c *catalog.Catalog, m *catalog.Member, own []Process) Decision {
	ahead := c.Ahead(m)
	switch {
	case ahead == nil:
		return Decision{Do: Open}
	case f.Data.mayFollow(own):
		return Decision{Do: Open, Behind: true}
	}
	d := Decision{Do: Wait, Cause: LacksWrites, Behind: true, Other: m.SideOf(ahead), Ways: []Way{StartOthers, RestoreOne, RecoverThis}}
	if f.Data.Voters <= 1 {
		d.Ways = d.Ways[1:]
	}
	return d
}

// replacing returns the clusters among the peers that have served in place of a member's own. Each way to go on raises
// the revision, so the higher one is the successor. A directory that has never served also yields to its parent.
func (me *Process) replacing(peers []Process, m *catalog.Member) (sides []catalog.Side) {
	for _, p := range peers {
		untold := p.Revision == 0 && p.mayServe(peers) // an etcd tells no more
		refuses := me.isRefusedBy(p) && !slices.Contains(me.Removed, p.MemberID)
		side := p.Side(p.nameFor(m))
		later := p.Revision > me.Revision || untold || refuses
		side.Succeeds = later && !p.Unserved
		goesOn := m.Unserved && p.Serves
		stops := side.Succeeds || goesOn
		if stops && me.isRival(&p) {
			sides = append(sides, side)
		}
	}
	return sides
}

// isRemovedBy says whether a peer shows that this member's own quorum has removed it. A recovery is no such thing.
func (me *Process) isRemovedBy(p *Process, m *catalog.Member) bool {
	ownQuorum := p.ClusterID == me.ClusterID && p.Recovery == me.Recovery && !slices.Contains(me.Removed, p.MemberID)
	outlived := m.WentOnBeside(catalog.Side{ID: p.MemberID}) // --force-new-cluster records no recovery
	return ownQuorum && !p.Unserved && !outlived && slices.Contains(p.Removed, me.MemberID)
}

// afterRefusal decides for a member that runs, and that a peer refuses as removed. One that its own quorum has removed
// has no leader. A peer that was recovered refuses a healthy cluster, too. Wait means that the next start must decide:
// until then, the member must not help to elect a leader.
func (f *Facts) afterRefusal() Action {
	me, m := &f.Data.Process, f.cluster(nil)
	vouched := slices.ContainsFunc(f.Peers, func(p Process) bool { // it may have just started, and missed the record
		_, listed := p.Members[me.MemberID]
		wentOn := p.Serves || len(p.Beside) > 0
		return listed && wentOn && me.sameCluster(&p)
	})
	refusers := slices.DeleteFunc(slices.Clone(f.Peers), func(p Process) bool { return !me.isRefusedBy(p) })
	wentOn := slices.ContainsFunc(refusers, func(p Process) bool { return m.WentOnBeside(p.Side(p.nameFor(m))) })
	knowsRival := len(f.Settings.Overruled) > 0 || len(me.Beside) > 0
	switch {
	case me.Serves, vouched:
		return Open
	case slices.ContainsFunc(refusers, func(p Process) bool { return me.isRemovedBy(&p, m) }):
		return Leave
	case wentOn, knowsRival:
		return Open
	case len(refusers) > 0:
		return Wait
	}
	return Leave
}

func (me *Process) isRefusedBy(p Process) bool {
	return p.ClusterID == me.ClusterID && slices.Contains(p.Removed, me.MemberID)
}

// sameCluster says whether a peer is of this member's cluster. A recovery keeps the id, and removes the others.
func (me *Process) sameCluster(p *Process) bool {
	removed := slices.Contains(me.Removed, p.MemberID) || slices.Contains(p.Removed, me.MemberID)
	// A store that has come from an etcd lacks the record of the recovery.
	colleagues := me.lists(p.MemberID) && p.lists(me.MemberID)
	return p.ClusterID == me.ClusterID && !removed && (p.Recovery == me.Recovery || colleagues)
}

// lists says whether a member is in the cluster of a process, or that tells of none.
func (me *Process) lists(id archive.ID) bool {
	_, listed := me.Members[id]
	return listed || len(me.Members) == 0
}

// isRival tells a member of another cluster from a clone, and from a stranger who has got a former member's address.
func (me *Process) isRival(p *Process) bool {
	clone := me.ClusterID.IsClone() || p.ClusterID.IsClone()
	stranger := p.Name != p.listedAs && !p.Made && !me.Made
	return !me.sameCluster(p) && !clone && !stranger
}

// outranks says whether a process comes before another while neither has served.
func (me *Process) outranks(p *Process) bool {
	return cmp.Or(cmp.Compare(me.Revision, p.Revision), cmp.Compare(me.ClusterID, p.ClusterID), cmp.Compare(me.MemberID, p.MemberID)) > 0
}

// mayServe says whether the cluster of a process has a leader, or enough members that are about to elect one.
func (me *Process) mayServe(peers []Process) bool {
	var started []archive.ID
	for _, p := range peers {
		votes := me.sameCluster(&p) && p.Phase == Started && !p.Learner
		if votes && !slices.Contains(started, p.MemberID) {
			started = append(started, p.MemberID)
		}
	}
	return me.Serves || len(started) > me.Voters/2
}

// mayFollow says whether a member that lacks stored writes may start. Raft gives it these writes if a peer has them,
// unless so many members lack them that they can elect one of their own: then disks were set back.
func (me *Process) mayFollow(own []Process) bool {
	current := false
	behind := 1
	for _, p := range own {
		switch {
		case p.Learner:
		case p.Phase == Started && !p.Behind:
			current = true
		case p.Phase == Started, p.Phase == Deciding, p.Behind && p.MemberID < me.MemberID:
			behind++
		}
	}
	return me.Learner || current && behind <= me.Voters/2
}
