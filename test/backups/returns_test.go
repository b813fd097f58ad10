// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"slices"
	"time"
)

// oldDirs are data directories of a cluster that are not production's, and may come back.
type oldDirs struct {
	kind    string
	cluster *cluster
	members []*member
	// next is the index in scenario.productions of the first production that stops it.
	next int
}

// olderDisk is the kind of oldDirs that lack writes of their own cluster. They never serve: no ledger has their
// history.
const olderDisk = "older disk"

// keepImage gives production older disks to come back to.
func (sc *scenario) keepImage() {
	c := sc.production()
	c.older = &oldDirs{kind: olderDisk, cluster: c, next: len(sc.productions)}
	for _, m := range c.members {
		c.older.members = append(c.older.members, sc.image(m))
	}
}

// leaveBehind notes a cluster that the present production stops.
func (sc *scenario) leaveBehind(kind string, c *cluster, members []*member) *oldDirs {
	r := &oldDirs{kind, c, members, len(sc.productions) - 1}
	sc.leftBehind = append(sc.leftBehind, r)
	return r
}

// takeAway removes members from r, and forgets r if it has none left.
func (sc *scenario) takeAway(r *oldDirs, members ...*member) {
	r.members = without(r.members, members...)
	sc.leftBehind = slices.DeleteFunc(sc.leftBehind, func(r *oldDirs) bool { return len(r.members) == 0 })
}

func without(all []*member, members ...*member) []*member {
	return slices.DeleteFunc(slices.Clone(all), func(m *member) bool { return slices.Contains(members, m) })
}

// oldStart is one start of some members on old data directories.
type oldStart struct {
	*scenario
	*oldDirs
	returned, started []*member
	// up says that they reach the location, shown that it has a successor, and seen that a peer is one.
	up, shown, seen bool
}

// bringBack draws some members of r, and gives them machines with their old names and addresses. If one of
// those is production's, they are in a network of their own.
func (sc *scenario) bringBack(r *oldDirs, up bool) *oldStart {
	first := sc.random.IntN(len(r.members))
	count := 1 + sc.random.IntN(len(r.members))
	b := &oldStart{scenario: sc, oldDirs: r, returned: slices.Concat(r.members, r.members)[first : first+count], up: up}
	n := r.members[0].network
	if slices.ContainsFunc(b.returned, sc.production().usesAddressOf) {
		n = &network{machines: machinesOf(r.cluster.members)}
	}
	for _, m := range r.members {
		m.machine = sc.newMachine(n, m.host, m.url)
		sc.setLink(m.machine, up)
	}
	return b
}

func (c *cluster) usesAddressOf(other *member) bool {
	return c.network() == other.network && slices.ContainsFunc(c.members, func(m *member) bool { return m.url == other.url })
}

// boot starts the members up to the point where they would open their logs. It verifies who waits, by rules 6 and 7.
func (b *oldStart) boot() {
	v := b.look()
	c := b.production()
	near := b.returned[0].network == c.network() && c.leader() != nil
	b.shown = b.up && slices.ContainsFunc(b.productions[b.next:], v.shows)
	b.seen = near && !b.cluster.dropped // only the location tells that a person has chosen
	b.say("%d of the %s of %s return: the location is up %t, and shows a successor %t; a peer %t",
		len(b.returned), b.kind, b.cluster.name, b.up, b.shown, near)
	b.bootAll(b.returned)
	b.started = starters(b.returned)
	for _, m := range b.returned {
		mustWait := b.shown || b.seen || m.hasSeenSuccessor
		mayWait := mustWait || b.up || near || b.cluster.dropped
		switch started := slices.Contains(b.started, m); {
		case started && mustWait:
			b.t.Fatalf("rule 7: the %s of %s starts, and %s has taken its place:\n%s", b.kind, m.host, c.name, v)
		case !started && !mayWait:
			b.t.Fatalf("rule 7: a location that is down stops the %s of %s: %+v", b.kind, m.host, m.process.reason())
		case started:
			b.count("return that nothing can stop")
		case mustWait:
			v.verifyAdvice(b.cluster, m)
			b.countStopped(v, m)
			m.hasSeenSuccessor = m.hasSeenSuccessor || b.seen
		}
	}
}

func (b *oldStart) countStopped(v *view, m *member) {
	c := b.cluster
	b.count("stopped " + b.kind)
	if c.isThree() {
		b.count(map[bool]string{true: "stopped alone", false: "stopped as a quorum"}[len(b.returned) == 1])
	}
	if !b.shown {
		b.count(map[bool]string{true: "stopped by a peer", false: "stopped by a peer that is gone"}[b.seen])
		return
	}
	b.count("stopped after " + b.productions[b.next].cause)
	if b.production().beganLate {
		b.count("stopped in spite of a clock")
	}
	if c.ledger == nil {
		return
	}
	if !v.shows(c) && !v.shows(b.productions[b.next]) {
		b.count("stopped generations later")
	}
	if v.shows(c) && c.recordOf(m).revision > c.at(v.stored(c)).revision {
		b.count("stopped with writes that are in no backup")
	}
}

// allWait says whether the members wait for a person.
func (b *oldStart) allWait() bool {
	known := b.shown || b.seen
	return known && len(b.started) == 0
}

// canServe says whether enough members have started to elect a leader, and the ledger can follow it.
func (b *oldStart) canServe() bool {
	return b.cluster.isQuorum(b.started) && b.kind != olderDisk && !b.cluster.dropped
}

// comeBack starts members on old data directories, and stops them before they open a WAL.
func (sc *scenario) comeBack(r *oldDirs) {
	b := sc.bringBack(r, !sc.oneIn(5))
	b.boot()
	endAll(b.returned)
}

// drawOldDirs returns one of the directories that the scenario has left behind.
func (sc *scenario) drawOldDirs() *oldDirs {
	if len(sc.leftBehind) == 0 {
		sc.disaster()
	}
	return pick(sc, sc.leftBehind...)
}

// returns brings back old members. They serve if they can, and else a person may overrule them, or follow the advice.
func (sc *scenario) returns() { sc.bringBack(sc.drawOldDirs(), !sc.oneIn(3)).run() }

// run boots the members, and lets them go as far as they can.
func (b *oldStart) run() {
	b.boot()
	switch {
	case b.canServe():
		b.count("returned and served")
		b.serve()
		b.serveBeside(b.cluster)
	case b.allWait():
		b.waitForPerson()
	default:
		endAll(b.returned)
	}
}

// waitForPerson lets production restart beside members that wait. Then a person acts.
func (b *oldStart) waitForPerson() {
	if b.oneIn(2) {
		b.restart()
		for _, m := range starters(b.returned) {
			b.t.Fatalf("rule 7: the %s of %s starts during a restart of %s", b.kind, m.host, b.production().name)
		}
		if b.cluster.ledger == nil {
			b.count("restart beside a directory that never served")
		}
	}
	endAll(b.returned)
	if b.seen && b.oneIn(2) {
		b.bootIsolated()
	}
	pick(b.scenario, b.overrule, b.followAdvice)()
}

// bootIsolated starts members that have seen production again, while they reach neither that nor the location.
func (b *oldStart) bootIsolated() {
	v := b.look()
	for _, m := range b.returned {
		m.cut.Store(true)
		b.setLink(m.machine, false)
	}
	b.bootAll(b.returned)
	for _, m := range b.returned {
		if m.process.starts() {
			b.t.Fatalf("rule 7: the %s of %s has forgotten that it waits for %s", b.kind, m.host, b.production().name)
		}
		v.verifyAdvice(b.cluster, m)
	}
	endAll(b.returned)
	for _, m := range b.returned {
		m.cut.Store(false)
		b.setLink(m.machine, b.up)
	}
	b.count("stopped by a peer that is gone")
}

// serve opens the logs of the members that have started. The others must follow their leader.
func (b *oldStart) serve() {
	c := b.cluster
	b.takeAway(b.oldDirs, b.members...)
	c.serve(b.started)
	for _, m := range without(b.returned, b.started...) {
		c.follow(m)
	}
}

// returnsUnnoticed lets old members serve while production and their location are down. Production must start again.
func (sc *scenario) returnsUnnoticed() {
	r := sc.drawOldDirs()
	c := sc.production()
	members := sc.production().running()
	if r.cluster.ledger == nil || r.cluster.dropped { // it may have the higher revision, and would then be a successor
		sc.comeBack(r)
		return
	}
	c.halt(sc.oneIn(2))
	b := sc.bringBack(r, false)
	b.boot()
	serves := b.canServe()
	if serves {
		b.serve()
		r.cluster.work(sc.upTo(5 * time.Second))
	}
	c.resume(members, true)
	if !serves {
		endAll(b.returned)
		return
	}
	sc.count("served while production was down")
	sc.serveBeside(r.cluster)
}

// overrule starts the members with --overrule-successor for all other clusters. It is rule 9.
func (b *oldStart) overrule() {
	var ids []string
	for _, c := range b.clusters {
		ids = append(append(ids, c.names...), c.timeline.String())
	}
	v := b.look()
	b.bootAll(b.returned, ids...)
	b.started = starters(b.returned)
	for _, m := range b.returned {
		has := b.cluster.recordOf(m).revision
		highest := v.highest()
		reuses := b.up && has < highest
		switch started := slices.Contains(b.started, m); {
		case started && reuses && b.shown:
			b.t.Fatalf("rule 9: %s is overruled, and starts at revision %d. The backups show %d:\n%s", m.host, has, highest, v)
		case !started && !reuses:
			b.t.Fatalf("rule 9: %s is overruled, and waits: %+v\n%s", m.host, m.process.reason(), v)
		case !started && b.shown:
			v.verifyAdvice(b.cluster, m)
			b.count("overruled and stopped")
		}
	}
	if !b.canServe() {
		endAll(b.returned)
		return
	}
	b.count("overruled and served")
	b.serve()
	b.serveBeside(b.cluster)
}

// followAdvice keeps the data of a member that waits: a person stops production, and recovers that member.
func (b *oldStart) followAdvice() {
	m := b.returned[0]
	if !b.seen { // only the location can tell "recover" of production's revisions
		b.settle()
	}
	b.lose()
	b.takeAway(b.oldDirs, m)
	recovered := b.recover(b.cluster, m, true)
	b.count("followed advice to " + b.kind)
	b.takeOver(recovered)
}

// longAbsence lets the location forget a production and its successor. Snapshots are pruned within one cluster id.
func (sc *scenario) longAbsence() {
	old := sc.revert()
	pick(sc, sc.disaster, func() { sc.revert() })()
	for range 5 {
		sc.production().put(0)
		sc.pass(sc.retention / 2)
	}
	if len(old.members) > 0 { // it may have returned meanwhile
		sc.comeBack(old)
	}
}
