// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/backup/archive"
)

// This file has the rules of TestSearch. They compare what the product decides with the truth of the model.

// judgeDecision checks one decision of a member with data.
func (x *search) judgeDecision(w *world, n uint8, f *Facts, d Decision) {
	x.causes[d.Cause]++
	me := &w.nodes[n]
	other := sideOf(d.Other.ID)
	hasLeader := false
	unserved := f.Data.Unserved
	for peer := range uint8(nodes) {
		if p := &w.nodes[peer]; p.side == me.side && p.running != down && w.connected(n, peer) {
			hasLeader = hasLeader || p.led
			unserved = unserved && p.index == w.sides[p.side].start
		}
	}
	switch {
	case d.Do == Leave:
		x.fail("rule 2: %s stops for good, and no quorum has removed it", names[n])
	case d.Do == Wait && hasLeader:
		x.fail("rule 2: %s waits, and its cluster has a leader", names[n])
	case d.Do == Wait && len(d.Remedies) > 0 && !w.sides[other].served:
		x.fail("rule 2: %s waits for side %d, which has never served", names[n], other)
	case d.Do == Wait:
		x.judgeText(f, d)
	case hasLeader:
	case unserved && w.sides[me.side].index == 0:
		x.judgeFirstStart(w, n)
	default:
		x.judgeReturn(w, n)
	}
}

// judgeText is rule 1 for the message of a member that waits. Each kind of message is read once.
func (x *search) judgeText(f *Facts, d Decision) {
	kind := string([]byte{byte(d.Cause), byte(len(d.Remedies)), byte(d.Other.Timeline), byte(d.Other.Revision), byte(f.Data.Revision)})
	if len(d.Remedies) == 0 || x.explained[kind] {
		return
	}
	x.explained[kind] = true
	text := f.Explain(d)
	want := []string{fmt.Sprint("rev:", f.Data.Revision, " ("), fmt.Sprint("rev:", d.Other.Revision), "(members: " + strings.Join(d.Other.Members, ", ")}
	if slices.Contains(d.Remedies, RestoreOne) {
		want = append(want, "--timeline "+d.Other.Timeline.String()+" --at latest")
	}
	for _, part := range want {
		if !strings.Contains(text.Why+text.Advice, part) {
			x.fail("rule 1: the reason lacks %q: %+v", part, text)
		}
	}
}

// judgeFirstStart is rules 2 and 5 for a directory that has never served, and starts.
func (x *search) judgeFirstStart(w *world, n uint8) {
	me := &w.nodes[n]
	for peer := range uint8(nodes) {
		if w.nodes[peer].led && w.connected(n, peer) && me.overruled == 0 {
			x.fail("rule 2: %s begins, and sees that %s serves", names[n], names[peer])
		}
	}
	x.judgeRevision(w, n)
	for s := range w.made + 1 {
		t := &w.sides[s]
		unseen := t.index != 0 && !t.dropped && t.revision > max(t.accepted, t.base)
		if unseen && w.reaches(n) && me.overruled == 0 && s == w.sides[me.side].command.parent {
			x.fail("rule 2: %s begins, and its parent has stored writes that no person has given up", names[n])
		}
	}
}

// judgeRevision is rule 5. A side that a person has dropped does not count.
func (x *search) judgeRevision(w *world, n uint8) {
	if !w.reaches(n) {
		return
	}
	for _, t := range x.location(w).Heads() {
		if t.End().Revision > int64(w.nodes[n].revision) {
			x.fail("rule 5: %s begins at revision %d, and the backups show %d", names[n], w.nodes[n].revision, t.End().Revision)
		}
	}
}

// judgeReturn is rules 3 and 5 for a member of a cluster that has served, which starts without a leader.
func (x *search) judgeReturn(w *world, n uint8) {
	me := &w.nodes[n]
	for s := me.side + 1; s <= w.made; s++ {
		t := &w.sides[s]
		// Stored entries that the command has not seen count as gone on: nobody has given them up.
		wentOn := w.sides[me.side].ledAfter.has(s) || w.sides[me.side].index > t.command.ends[me.side]
		if wentOn || t.base <= me.revision {
			continue
		}
		// The backups tell no order of two stores, and they count for more than peers. "latest" is refused.
		c := x.location(w)
		own := c.Timeline(archive.ID(me.side))
		later := c.Timeline(archive.ID(s))
		if w.reaches(n) && own != nil && later != nil && !own.Related(later) {
			continue
		}
		// A cluster of etcdutl that has served and stored nothing has no record, like one that keelson has taken over.
		unrecorded := w.sides[w.sides[me.side].cluster].origin == byEtcdutl && w.sides[me.side].index == 0
		if t.index != 0 && !t.dropped && w.reaches(n) && !unrecorded {
			x.fail("rule 3: %s starts, and the backups show its successor %d", names[n], s)
		}
		for peer := range uint8(nodes) {
			p := &w.nodes[peer]
			shows := p.side == s && p.running != down && p.index != t.start && w.connected(n, peer)
			if defers := sideOf(archive.ID(p.waitsFor)) == me.side; shows && !defers && me.overruled == 0 {
				x.fail("rule 3: %s starts, and sees its successor at %s", names[n], names[peer])
			}
		}
	}
}

// judgeStop is rule 4 for a member that a refusal has ended. If its next start does not wait, it would end again.
func (x *search) judgeStop(w *world, n uint8) {
	if Decide(x.facts(w, n)).Do == Open {
		x.fail("rule 4: a refusal ends %s, and no rule makes it wait", names[n])
	}
}

// judge checks a world that is at rest.
func (x *search) judge(w *world) {
	c := x.location(w)
	heads := c.Heads()
	for s := range w.made + 1 {
		t := &w.sides[s]
		hidden := t.index != 0 && !t.dropped && !slices.Contains(heads, c.Timeline(archive.ID(s)))
		if hidden && t.revision > max(t.accepted, t.base) {
			x.fail(`rule 1: "latest" passes over writes of side %d that no person has given up`, s)
		}
	}
	for n := range uint8(nodes) {
		me := &w.nodes[n]
		switch {
		case me.running == deciding:
			x.fail("rule 2: %s never decides", names[n])
		case me.led && w.reaches(n) && !slices.Contains(heads, c.Timeline(archive.ID(me.side))):
			x.fail(`rule 4: %s serves, and "latest" passes over it`, names[n])
		}
	}
	repaired := *w
	repaired.outage = false
	for n := range repaired.nodes {
		repaired.nodes[n].cut = false
	}
	if repaired != *w {
		x.settle(&repaired)
	}
	x.judgeReboot(repaired)
	x.boot(&repaired)
	x.judgeRemedies(repaired)
}

// boot starts all nodes. One that a recovered peer refuses ends, and is started once more.
func (x *search) boot(w *world) {
	for range 2 {
		if w.all((*world).start) {
			x.settle(w)
		}
	}
}

// judgeReboot checks that a healthy cluster serves again after a write and a power cut, also if the others boot first.
func (x *search) judgeReboot(w world) {
	hash := x.hash(&w)
	if x.rebooted[hash] {
		return
	}
	x.rebooted[hash] = true
	var judged set
	for n := range uint8(nodes) {
		healthy := w.nodes[n].side
		after := w
		overruled := slices.ContainsFunc(w.nodes[:], func(other node) bool { return sideOf(archive.ID(other.overruled)) == healthy })
		if judged.has(healthy) || overruled || !x.write(&after, n) {
			continue
		}
		judged.add(healthy)
		// No record can show that a cluster has gone on beside a successor that it has never been able to see.
		for other, me := range after.nodes {
			if s := &after.sides[me.side]; s.served && s.index == 0 {
				after.start(uint8(other))
			}
		}
		x.settle(&after)
		after.all((*world).stop)
		for other := range uint8(nodes) {
			if after.nodes[other].side != healthy {
				after.start(other)
			}
		}
		x.settle(&after)
		after.all((*world).start)
		if x.settle(&after); !after.nodes[n].led {
			x.fail("rule 4: %s has served, and does not after a write and a reboot:\n%s", names[n], &after)
		}
	}
}

// judgeRemedies follows the messages in every order, until all nodes are one cluster, which "latest" means.
func (x *search) judgeRemedies(w world) {
	hash := x.hash(&w)
	if resolved, known := x.resolved[hash]; known {
		if !resolved {
			x.fail("the remedies lead in a circle:\n%s", &w)
		}
		return
	}
	if w.made == maxSides-1 {
		x.fail("the remedies make one cluster after the other:\n%s", &w)
	}
	if x.failure != "" || x.isOne(&w) {
		return
	}
	x.resolved[hash] = false
	offered := false
	try := func(remedy func(*world) bool) {
		if next := w; remedy(&next) {
			offered = true
			next.all((*world).start)
			x.settle(&next)
			x.boot(&next)
			x.judgeRemedies(next)
		}
	}
	for n := range uint8(nodes) {
		for _, remedy := range []Remedy{JoinOther, RestoreOne, RecoverThis} {
			try(func(next *world) bool { return x.follow(next, n, remedy) })
		}
		if w.nodes[n].led {
			try(func(next *world) bool { return x.keep(next, next.nodes[n].side) })
		}
	}
	if !offered {
		x.fail("no message says what to do:\n%s", &w)
	}
	x.resolved[hash] = true
}

// keep chooses a side, and lets the nodes of the others join it.
func (x *search) keep(w *world, kept uint8) bool {
	if !x.choose(w, kept) {
		return false
	}
	for n := range uint8(nodes) {
		if w.nodes[n].side != kept {
			w.rejoin(n)
		}
	}
	return true
}

func (x *search) isOne(w *world) bool {
	latest, err := x.location(w).Latest(0)
	return err == nil && !slices.ContainsFunc(w.nodes[:], func(me node) bool { return !me.led || archive.ID(me.side) != latest.ID })
}
