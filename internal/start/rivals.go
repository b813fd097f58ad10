// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/sqlstore/archive"
)

// # Which of two clusters begins
//
// A rival is a member of another cluster at a peer URL of this one. A rival whose cluster serves keeps the place.
// Otherwise the higher revision gets it, because a restore, a recovery and a promotion all raise the revision. Each
// member answers before it asks, so of two that start together at least one sees the other.

// sameCluster says whether a peer is of this member's cluster. A recovery keeps the id, and removes the others.
func (me *Process) sameCluster(p *Process) bool {
	return p.ClusterID == me.ClusterID && !slices.Contains(me.Removed, p.MemberID)
}

// isRival tells a rival from a clone, and from a stranger who has got the address of a former member.
func (me *Process) isRival(p *Process) bool {
	clone := me.ClusterID.IsClone() || p.ClusterID.IsClone()
	return p.ClusterID != 0 && !me.sameCluster(p) && !clone && (p.Name == p.listedAs || p.Made || me.Made)
}

// outranks says whether a process comes before another while neither serves.
func (me *Process) outranks(p *Process) bool {
	return cmp.Or(cmp.Compare(me.Revision, p.Revision), cmp.Compare(me.ClusterID, p.ClusterID), cmp.Compare(me.MemberID, p.MemberID)) > 0
}

// mayServe says whether the cluster of a process has a leader, or enough members that are about to elect one.
func (me *Process) mayServe(peers []Process) bool {
	var started []archive.ID
	for _, p := range peers {
		if me.sameCluster(&p) && p.Phase == Started && !p.Learner && !slices.Contains(started, p.MemberID) {
			started = append(started, p.MemberID)
		}
	}
	return me.Serves || len(started) > me.Voters/2
}

// keptRunning says whether a cluster has served after another one began. An unknown time proves nothing.
func keptRunning(served, otherBegan time.Time) bool {
	return !otherBegan.IsZero() && served.After(otherBegan)
}

// amongRivals returns the decision of a member that must wait for a rival. served is the last time of its cluster.
func (f *Facts) amongRivals(served time.Time) (d Decision, waits bool) {
	me := &f.Data.Process
	for _, p := range f.Peers {
		id := p.ClusterID
		if id == me.ClusterID {
			id = p.MemberID
		}
		if !me.isRival(&p) || p.Yields || keptRunning(served, p.Since) || f.Settings.overrules(id) {
			continue
		}
		where := fmt.Sprintf("%q at %s", p.Name, p.url)
		switch serves := p.mayServe(f.Peers); {
		case serves && p.Revision < me.Revision && me.Since.IsZero():
			return Decision{Do: Wait, Yields: true, Reason: Reason{
				What: waitingToStart, Why: fmt.Sprintf("the cluster that this member is to replace still runs: %s is of the cluster %s", where, p.ClusterID),
				Cure: "Stop the members of that cluster, move their data directories away, and restart this member. " + overruleBy(id),
			}}, true
		case serves, p.outranks(me):
			why := fmt.Sprintf("another cluster has taken the place of this one: %s is of the cluster %s, at revision %d", where, p.ClusterID, p.Revision)
			return Decision{Do: Wait, Yields: serves, Reason: Reason{What: waitingToStart, Why: why, Cure: f.Settings.joinOrOverrule(id)}}, true
		case p.Phase == Deciding: // it may have asked before this one could answer
			d, waits = Decision{Do: Wait, Brief: true, Reason: Reason{What: waitingToStart, Why: where + " is of another cluster, and is starting"}}, true
		}
	}
	return d, waits
}

// afterSuccessor returns the decision of a member whose cluster has a successor in the backup location.
func (f *Facts) afterSuccessor(served time.Time) (d Decision, waits bool) {
	c, m := f.Location.Catalog, f.Data.Stored
	if m.ClusterID.IsClone() {
		return d, false
	}
	for _, t := range c.Successors(m) {
		id := t.Cluster()
		if id == m.ClusterID {
			id = t.ID
		}
		if keptRunning(served, t.Began()) || f.Settings.overrules(id) {
			continue
		}
		why := fmt.Sprintf("another cluster has taken the place of this one: %s has the backups of %s, up to %s", c.Place, t, catalog.ShowTime(t.End().Time))
		return Decision{Do: Wait, Yields: true, Reason: Reason{What: waitingToStart, Why: why, Cure: f.Settings.joinOrOverrule(id)}}, true
	}
	return d, false
}
