// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"cmp"
	"slices"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
)

// # When a member with data waits
//
// This file has the rules against split brain, in the order of the package's table. catalog.Successors and
// catalog.Ahead read the records of the backup location for them.

func (f *Facts) withData() Decision {
	me := &f.Data.Process
	ownPeers := slices.DeleteFunc(slices.Clone(f.Peers), func(p Process) bool { return !me.sameCluster(&p) })
	if slices.ContainsFunc(ownPeers, func(p Process) bool { return p.Serves }) {
		return Decision{Do: Open}
	}

	ownCluster := f.ownCluster(ownPeers)
	if slices.ContainsFunc(f.Peers, func(p Process) bool { return me.isRemovedBy(&p, ownCluster) }) {
		return Decision{Do: Leave}
	}

	seen := catalog.MergeSides(f.Data.Seen, me.blockingClusters(f.Peers, ownCluster))
	seen = slices.DeleteFunc(seen, f.waitsForThisCluster)
	if f.Settings.ArchivesWAL() && f.Location.pending() {
		return Decision{Do: Wait, Cause: LocationIsSlow, Brief: true, Seen: seen}
	}

	backups := f.backups()
	d := f.checkSuccessors(backups, ownCluster, seen)
	if d.Do == Open {
		d = f.checkConcurrentStart(ownCluster)
	}
	if d.Do == Open {
		d = f.checkMissingWrites(backups, ownCluster, ownPeers)
	}
	d.Seen = seen
	return d
}

// backups returns what the backup location has. It is empty if the location does not count, or has not answered.
func (f *Facts) backups() *catalog.Catalog { return cmp.Or(f.Location.Catalog, new(catalog.Catalog)) }

// ownCluster returns the member, completed by what its own peers and the backup location have recorded: it may have
// missed entries.
func (f *Facts) ownCluster(ownPeers []Process) *catalog.Member {
	m := *f.Data.Stored
	m.Beside = slices.Concat(f.Data.Beside, f.backups().Beside(&m), f.continuedBesidePeers())
	for _, p := range ownPeers {
		m.Unserved = m.Unserved && p.Unserved
		m.Beside = slices.Concat(m.Beside, p.Beside)
	}
	return &m
}

// continuedBesidePeers names the peers' clusters that have recorded an earlier end of this cluster's WAL archive. This
// cluster has then continued beside them, even if they have archived nothing.
func (f *Facts) continuedBesidePeers() (names []archive.ID) {
	backups := f.backups().Logged()
	me := f.Data
	ownTimeline := backups.Timeline(backups.Own(me.Stored))
	if ownTimeline == nil {
		return nil
	}
	for _, p := range f.Peers {
		recordedEnd := p.Ends[ownTimeline.ID]
		if recordedEnd == 0 { // its command did not know the timeline
			continue
		}
		if ownTimeline.End().Index <= recordedEnd || !me.competesWith(&p) {
			continue
		}
		// It no longer counts once another cluster has succeeded this one.
		if slices.Contains(backups.Heads(), ownTimeline) {
			names = append(names, p.nameFor(me.Stored))
		}
	}
	return names
}

// waitsForThisCluster says whether another cluster waits for this member's, which it has found in its backups. This
// member must not wait for it in turn, or neither would start.
func (f *Facts) waitsForThisCluster(other catalog.Side) bool {
	me := f.Data
	ownName := cmp.Or(me.Recovery, me.ClusterID)
	return slices.ContainsFunc(f.Peers, func(p Process) bool {
		return p.WaitsFor == ownName && p.nameFor(me.Stored) == other.ID
	})
}

// nameFor returns the id by which the member m knows the cluster of this process.
func (me *Process) nameFor(m *catalog.Member) archive.ID {
	return m.Name(me.Recovery, me.ClusterID, me.MemberID)
}

// checkSuccessors makes a member wait for a cluster that has served in place of its own. seen has those that its peers
// have shown.
func (f *Facts) checkSuccessors(backups *catalog.Catalog, own *catalog.Member, seen []catalog.Side) Decision {
	var archived []catalog.Side
	for _, t := range backups.Successors(own) {
		archived = append(archived, backups.WholeSide(own, t))
	}
	operatorChoseOther := len(archived) > 0 && backups.Dropped(own)

	for _, other := range slices.Backward(catalog.MergeSides(seen, archived)) {
		// Both have served. Both keep running, until an operator chooses.
		if own.WentOnBeside(other) && !operatorChoseOther {
			continue
		}

		// --overrule-successor disregards a cluster, but never allows to reuse revisions of the backups.
		inBackups := other.Timeline != 0
		higher := other.Revision > own.Revision
		wouldReuse := inBackups && higher
		overruled := f.Settings.Overruled.Has(other)
		if overruled && !wouldReuse {
			continue
		}

		// A member waits for a cluster that is no successor, such as its parent, only until its own has served.
		isSuccessor := inBackups || other.Succeeds
		if !isSuccessor && !own.Unserved {
			continue
		}

		d := Decision{Do: Wait, Cause: HasSuccessor, Yields: true, Other: other, Remedies: []Remedy{JoinOther, RecoverThis}}
		if inBackups {
			d.Remedies = []Remedy{JoinOther, RestoreOne, RecoverThis}
			d.WaitsFor = other.ID
		}
		madeByEtcdutl := own.Unserved && !f.Data.Made && own.Descent == nil
		switch {
		case wouldReuse && overruled:
			d.Cause = ReusesRevisions
		case wouldReuse && madeByEtcdutl:
			d.Cause = ReusesRevisions
		case own.Unserved && !higher:
			d.Cause = ParentContinued
		}
		return d
	}
	return Decision{Do: Open}
}

// checkConcurrentStart keeps two clusters from starting together, if one of them has never served. Each member answers
// before it asks, so at least one sees the other. The one that ranks lower yields, and the other waits to hear that.
func (f *Facts) checkConcurrentStart(own *catalog.Member) Decision {
	me := &f.Data.Process
	d := Decision{Do: Open}
	for _, p := range f.Peers {
		if !me.competesWith(&p) {
			continue
		}
		if !own.Unserved && !p.Unserved { // both have served, which is the case of checkSuccessors
			continue
		}
		other := p.Side(p.nameFor(own))
		if f.Settings.Overruled.Has(other) {
			continue
		}
		mayReplaceOwn := own.Unserved || p.Revision > me.Revision
		switch {
		case mayReplaceOwn && p.mayServe(f.Peers):
			return Decision{Do: Wait, Cause: OtherClusterElects, Other: other, Yields: true}
		case p.Phase == Deciding && me.ranksBelow(&p):
			return Decision{Do: Wait, Cause: OtherClusterStarts, Other: other, Brief: true, Yields: true}
		case p.Phase == Deciding && !p.Yields:
			d = Decision{Do: Wait, Cause: OtherClusterStarts, Other: other, Brief: true}
		}
	}
	return d
}

// checkMissingWrites makes a member wait that lacks writes of its cluster's backups: its disk may have been rolled
// back.
func (f *Facts) checkMissingWrites(backups *catalog.Catalog, own *catalog.Member, ownPeers []Process) Decision {
	ahead := backups.Ahead(own)
	if ahead == nil {
		return Decision{Do: Open}
	}
	if f.Data.canCatchUp(ownPeers) {
		return Decision{Do: Open, Behind: true}
	}
	remedies := []Remedy{RestoreOne, RecoverThis}
	if f.Data.Voters > 1 {
		remedies = []Remedy{StartOthers, RestoreOne, RecoverThis}
	}
	return Decision{Do: Wait, Cause: LacksWrites, Behind: true, Other: own.SideOf(ahead), Remedies: remedies}
}

// blockingClusters returns the peers' clusters for which a member may have to wait: the successors that have served
// and, if its own cluster has never served, any that serves now, such as its parent.
func (me *Process) blockingClusters(peers []Process, own *catalog.Member) (sides []catalog.Side) {
	for _, p := range peers {
		if !me.competesWith(&p) {
			continue
		}
		side := p.Side(p.nameFor(own))
		side.Succeeds = me.isSucceededBy(&p, peers)
		servesFirst := own.Unserved && p.Serves
		if side.Succeeds || servesFirst {
			sides = append(sides, side)
		}
	}
	return sides
}

// isSucceededBy says whether the cluster of a competing peer has served in place of this member's.
func (me *Process) isSucceededBy(p *Process, peers []Process) bool {
	if p.Unserved {
		return false
	}
	// A restore, a promotion and a recovery all bump the revision.
	if p.Revision > me.Revision {
		return true
	}
	// An etcd does not tell its revision.
	if p.Revision == 0 && p.mayServe(peers) {
		return true
	}
	// The peer has removed this member, and not the other way round.
	return me.isRefusedBy(*p) && !slices.Contains(me.Removed, p.MemberID)
}

// isRemovedBy says whether a peer shows that this member's own quorum has removed it. A recovery is no such removal.
func (me *Process) isRemovedBy(p *Process, own *catalog.Member) bool {
	if !me.isRefusedBy(*p) {
		return false
	}
	// The peer was recovered apart from this member, or has never had a quorum.
	if p.Recovery != me.Recovery || p.Unserved {
		return false
	}
	// Each has removed the other, so they have no quorum in common.
	if slices.Contains(me.Removed, p.MemberID) {
		return false
	}
	// --force-new-cluster records no recovery. But this cluster may have recorded that it continued beside the peer.
	return !own.WentOnBeside(catalog.Side{ID: p.MemberID})
}

// afterRefusal decides for a running member that a peer refuses as removed. The refusal alone proves nothing: a peer
// that was recovered refuses a healthy cluster, too. Wait means that the next start must decide. Until then, the member
// must not help to elect a leader.
func (f *Facts) afterRefusal() Action {
	me := &f.Data.Process
	// A member that its own quorum has removed has no leader.
	if me.Serves {
		return Open
	}
	// This member may have just started, and missed the record that its cluster has continued.
	if slices.ContainsFunc(f.Peers, me.isConfirmedBy) {
		return Open
	}

	own := f.ownCluster(nil)
	refusers := slices.DeleteFunc(slices.Clone(f.Peers), func(p Process) bool { return !me.isRefusedBy(p) })
	if slices.ContainsFunc(refusers, func(p Process) bool { return me.isRemovedBy(&p, own) }) {
		return Leave
	}
	if slices.ContainsFunc(refusers, func(p Process) bool { return own.WentOnBeside(p.Side(p.nameFor(own))) }) {
		return Open
	}
	// The member knows of another cluster, from which the refusal may come.
	if len(f.Settings.Overruled) > 0 || len(me.Beside) > 0 {
		return Open
	}
	if len(refusers) > 0 {
		return Wait
	}
	// No peer explains the refusal, so the member believes it, as an etcd does.
	return Leave
}

// isConfirmedBy says whether a peer of this member's cluster still lists it, and shows that the cluster has continued.
func (me *Process) isConfirmedBy(p Process) bool {
	_, listed := p.Members[me.MemberID]
	continued := p.Serves || len(p.Beside) > 0
	return listed && continued && me.sameCluster(&p)
}

// isRefusedBy says whether a peer with the same cluster id has this member among the removed ones.
func (me *Process) isRefusedBy(p Process) bool {
	return p.ClusterID == me.ClusterID && slices.Contains(p.Removed, me.MemberID)
}

// sameCluster says whether a peer is of this member's cluster.
func (me *Process) sameCluster(p *Process) bool {
	if p.ClusterID != me.ClusterID {
		return false
	}
	// A recovery keeps the cluster id, and removes the other members.
	if slices.Contains(me.Removed, p.MemberID) || slices.Contains(p.Removed, me.MemberID) {
		return false
	}
	if p.Recovery == me.Recovery {
		return true
	}
	// A store that has come from an etcd lacks the record of the recovery.
	return me.lists(p.MemberID) && p.lists(me.MemberID)
}

// lists says whether a member is in the cluster of this process. A process that names no members may have any.
func (me *Process) lists(id archive.ID) bool {
	_, listed := me.Members[id]
	return listed || len(me.Members) == 0
}

// competesWith says whether it would be a split brain if the clusters of this member and of a peer both served.
func (me *Process) competesWith(p *Process) bool {
	if me.sameCluster(p) {
		return false
	}
	// A clone is meant to run beside its source.
	if me.ClusterID.IsClone() || p.ClusterID.IsClone() {
		return false
	}
	// A command may have given the members new names.
	if p.Made || me.Made {
		return true
	}
	// Otherwise, another name means that an unrelated server has got a former member's address.
	return p.Name == p.listedAs
}

// ranksBelow says whether this member yields to a peer that starts at the same time. It goes only by what both tell, so
// that both come to the same result.
func (me *Process) ranksBelow(p *Process) bool {
	if !me.Unserved {
		return false
	}
	if !p.Unserved {
		return true
	}
	order := cmp.Or(
		cmp.Compare(me.Revision, p.Revision),
		cmp.Compare(me.ClusterID, p.ClusterID),
		cmp.Compare(me.MemberID, p.MemberID),
	)
	return order < 0
}

// mayServe says whether the cluster of this process has a leader, or enough started voters to elect one.
func (me *Process) mayServe(peers []Process) bool {
	if me.Serves {
		return true
	}
	var started []archive.ID
	for _, p := range peers {
		votes := me.sameCluster(&p) && p.Phase == Started && !p.Learner
		if votes && !slices.Contains(started, p.MemberID) {
			started = append(started, p.MemberID)
		}
	}
	return len(started) > me.Voters/2
}

// canCatchUp says whether a member that lacks archived writes may start. Raft gives it these writes if a peer has them,
// unless so many voters lack them that they can elect one of their own: then disks were rolled back.
func (me *Process) canCatchUp(ownPeers []Process) bool {
	if me.Learner { // it elects nobody
		return true
	}
	peerHasWrites := false
	behind := 1 // the voters that may run without the writes, with this one
	for _, p := range ownPeers {
		if p.Learner {
			continue
		}
		switch {
		case p.Phase == Started && !p.Behind:
			peerHasWrites = true
		case p.Phase == Started:
			behind++
		case p.Phase == Deciding: // it may turn out to lack them
			behind++
		case p.Behind && p.MemberID < me.MemberID: // of those that wait, the lower id starts first
			behind++
		}
	}
	return peerHasWrites && behind <= me.Voters/2
}
