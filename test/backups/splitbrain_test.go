// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/backup/walarchive"
)

// restoreBeside restores some initial members of a cluster while production runs, and has stored all its entries.
func (sc *scenario) restoreBeside(clone bool, machines []*machine, initialMembers int) *cluster {
	sc.production().put(0)
	sc.settle()
	sc.production().connect(false) // a restore takes time, in which production could prune the moment
	v := sc.look()
	c := sc.newCluster("a restore", state{}, 0, sc.emptyMembers(machines)...)
	c.restoreOn(c.members[:initialMembers], v, v.drawPlanned(), clone)
	sc.production().connect(true)
	return c
}

// copyTo restores each of some machines while production runs.
func (sc *scenario) copyTo(machines []*machine, clone bool) *cluster {
	return sc.restoreBeside(clone, machines, len(machines))
}

// runClone runs a clone with production's location. It must stay out, even if production is idle.
func (sc *scenario) runClone() {
	c := sc.copyTo(sc.nextMachines(), true)
	c.start()
	c.storeBackups(0)
	for range 5 + sc.random.IntN(15) {
		c.request()
		sc.pass(sc.interval)
	}
	if sc.look().stored(c) != 0 {
		sc.t.Fatalf("rule 8: the clone %s has stored backups beside production:\n%s", c.name, sc.look())
	}
	sc.restart()
	sc.count("restart beside a clone")
	c.halt(false)
}

// lateCopy restores a cluster that production leaves behind: that goes on writing before the copy starts.
func (sc *scenario) lateCopy() {
	c := sc.copyTo(sc.nextMachines(), false)
	sc.production().put(0)
	sc.settle()
	sc.bringBack(sc.leaveBehind("late copy", c, c.members), !sc.oneIn(4)).run()
}

// fork starts a copy that only the location connects with production, while that is idle or can't store its writes.
func (sc *scenario) fork() {
	sc.stopStandby()
	original := sc.production()
	idle := sc.oneIn(2)
	c := sc.copyTo(sc.newMachines(new(network), pick(sc, 1, sc.size)), false)
	original.connect(idle)
	c.start()
	c.storeBackups(0)
	c.work(sc.upTo(10 * time.Second))
	c.awaitStored()
	if idle {
		sc.awaitRecord()
		sc.restart()
		sc.count("idle restart after a copy has stored")
		sc.serveBeside(c)
		return
	}
	original.work(sc.upTo(5 * time.Second))
	if sc.oneIn(2) {
		sc.serveBeside(c)
		return
	}
	// It stops before it could store anything, so it has not gone on.
	lost := sc.lose()
	sc.productions = append(sc.productions, c)
	sc.seen = c.last().revision
	sc.bringBack(lost, true).run()
}

// serveBeside lets a cluster that has a leader write beside production, until a person chooses. It is rule 8.
func (sc *scenario) serveBeside(c *cluster) {
	sc.say("%s serves beside %s", c.name, sc.production().name)
	both := []*cluster{c, sc.production()}
	sc.forked = true
	sc.overlapped = true
	c.storedLate = slices.Contains(sc.productions, c) && sc.look().stored(c) == 0
	for _, side := range both {
		side.connect(true)
		side.storeBackups(0)
	}
	idle := sc.oneIn(3)
	writers := both
	if idle {
		writers = both[:1]
	}
	for range 3 + sc.random.IntN(5) {
		for _, side := range writers {
			side.request()
			side.put(0)
		}
		sc.pass(sc.interval)
	}
	if idle {
		c.awaitStored()
		sc.settle()
		sc.awaitRecord()
		sc.count("served beside an idle production")
	}
	sc.awaitBoth(both)
	if sc.oneIn(2) {
		sc.restartBoth(both)
	}
	if sc.oneIn(4) {
		sc.outlast(both)
	}
	v := sc.look()
	v.build(v.planEnd(c))
	sc.choose(c)
}

// restartBoth restarts one side after the other, or both after one power cut.
func (sc *scenario) restartBoth(both []*cluster) {
	if both[0].overlooks(both[1]) || both[1].overlooks(both[0]) {
		sc.awaitRecord()
	}
	first := sc.random.IntN(2)
	a, b := both[first], both[1-first]
	if sc.oneIn(2) {
		a.restart()
		b.restart()
	} else {
		members := b.running()
		b.halt(true)
		a.restart()
		b.resume(members, !sc.oneIn(4))
	}
	a.put(0)
	b.put(0)
	sc.awaitBoth(both)
	sc.count("both restart")
}

// overlooks says whether another cluster is at addresses that this one will have in its flags only after a restart.
func (c *cluster) overlooks(other *cluster) bool {
	flags := c.leader().process.Cluster.Members
	return c.network() == other.network() && !strings.Contains(flags, other.leader().host+"=")
}

// awaitRecord lets a leader find a successor in the location, within twelve intervals, and store its record.
func (sc *scenario) awaitRecord() { sc.pass(14 * sc.interval) }

// awaitBoth waits until both sides have stored all their writes, and verifies the location.
func (sc *scenario) awaitBoth(both []*cluster) {
	for _, side := range both {
		side.awaitStored()
	}
	sc.verify()
	sc.look().verifyRefusal(both...)
}

// outlast lets one side write for longer than the retention. The end of the idle one must stay restorable.
func (sc *scenario) outlast(both []*cluster) {
	busy := sc.random.IntN(2)
	idle := both[1-busy]
	for range 4 {
		both[busy].put(0)
		sc.pass(sc.retention / 2)
		if v := sc.look(); v.restorable(idle) < idle.last().index {
			sc.t.Fatalf("rule 8: the last write of %s is pruned beside %s:\n%s", idle.name, both[busy].name, v)
		}
	}
	sc.awaitBoth(both)
	sc.count("both outlast the retention")
}

// choose stops one side, and drops its log. A cluster with lower revisions is only chosen by a recovery.
func (sc *scenario) choose(c *cluster) {
	loser := c
	if c.last().revision > sc.seen && sc.oneIn(3) {
		loser = sc.production()
		sc.stopStandby() // it follows the side that is given up
		sc.keepOlder()
		sc.productions = append(sc.productions, c)
		sc.seen = c.last().revision
		sc.count("chose the copy")
	}
	sc.say("a person drops the log of %s", loser.name)
	members := loser.running()
	loser.halt(false)
	_, err := (&walarchive.Keeper{Place: sc.place, Clock: sc.now, Timeline: loser.timeline}).Drop(sc.ctx)
	sc.check(err)
	sc.forked = false
	loser.dropped = true
	sc.verify()
	sc.comeBack(sc.leaveBehind("dropped side", loser, members))
}
