// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/sqlstore/archive/timeline"
)

// restoreBeside restores some founders of a cluster while production runs, and has stored all its entries.
func (l *life) restoreBeside(clone bool, machines []*machine, founders int) *cluster {
	l.production().put(0)
	l.settle()
	l.production().connect(false) // a restore takes time, in which production could prune the moment
	v := l.look()
	c := l.newCluster("a restore", state{}, 0, l.emptyMembers(machines)...)
	c.restoreOn(c.members[:founders], v, v.drawPlanned(), clone)
	l.production().connect(true)
	return c
}

// copyTo restores each of some machines while production runs.
func (l *life) copyTo(machines []*machine, clone bool) *cluster {
	return l.restoreBeside(clone, machines, len(machines))
}

// runClone runs a clone with production's location. It must stay out, even if production is idle.
func (l *life) runClone() {
	c := l.copyTo(l.nextMachines(), true)
	c.start()
	c.storeBackups(0)
	for range 5 + l.random.IntN(15) {
		c.request()
		l.pass(l.interval)
	}
	if l.look().stored(c) != 0 {
		l.t.Fatalf("rule 8: the clone %s has stored backups beside production:\n%s", c.name, l.look())
	}
	l.restart()
	l.count("restart beside a clone")
	c.halt(false)
}

// lateCopy restores a cluster that production leaves behind: that goes on writing before the copy starts.
func (l *life) lateCopy() {
	c := l.copyTo(l.nextMachines(), false)
	l.production().put(0)
	l.settle()
	l.bringBack(l.leaveBehind("late copy", c, c.members), !l.oneIn(4)).run()
}

// fork starts a copy that only the location connects with production, while that is idle or can't store its writes.
func (l *life) fork() {
	l.stopStandby()
	original := l.production()
	idle := l.oneIn(2)
	c := l.copyTo(l.newMachines(new(network), pick(l, 1, l.size)), false)
	original.connect(idle)
	c.start()
	c.storeBackups(0)
	c.work(l.upTo(10 * time.Second))
	c.awaitStored()
	if idle {
		l.awaitRecord()
		l.restart()
		l.count("idle restart after a copy has stored")
		l.serveBeside(c)
		return
	}
	original.work(l.upTo(5 * time.Second))
	if l.oneIn(2) {
		l.serveBeside(c)
		return
	}
	// It stops before it could store anything, so it has not gone on.
	lost := l.lose()
	l.line = append(l.line, c)
	l.seen = c.last().revision
	l.bringBack(lost, true).run()
}

// serveBeside lets a cluster that has a leader write beside production, until a person chooses. It is rule 8.
func (l *life) serveBeside(c *cluster) {
	l.say("%s serves beside %s", c.name, l.production().name)
	both := []*cluster{c, l.production()}
	l.forked = true
	l.overlapped = true
	c.storedLate = slices.Contains(l.line, c) && l.look().stored(c) == 0
	for _, side := range both {
		side.connect(true)
		side.storeBackups(0)
	}
	idle := l.oneIn(3)
	writers := both
	if idle {
		writers = both[:1]
	}
	for range 3 + l.random.IntN(5) {
		for _, side := range writers {
			side.request()
			side.put(0)
		}
		l.pass(l.interval)
	}
	if idle {
		c.awaitStored()
		l.settle()
		l.awaitRecord()
		l.count("served beside an idle production")
	}
	l.awaitBoth(both)
	if l.oneIn(2) {
		l.restartBoth(both)
	}
	if l.oneIn(4) {
		l.outlast(both)
	}
	v := l.look()
	v.build(v.askEnd(c))
	l.choose(c)
}

// restartBoth restarts one side after the other, or both after one power cut.
func (l *life) restartBoth(both []*cluster) {
	if both[0].overlooks(both[1]) || both[1].overlooks(both[0]) {
		l.awaitRecord()
	}
	first := l.random.IntN(2)
	a, b := both[first], both[1-first]
	if l.oneIn(2) {
		a.restart()
		b.restart()
	} else {
		members := b.running()
		b.halt(true)
		a.restart()
		b.resume(members, !l.oneIn(4))
	}
	a.put(0)
	b.put(0)
	l.awaitBoth(both)
	l.count("both restart")
}

// overlooks says whether another cluster is at addresses that this one will have in its flags only after a restart.
func (c *cluster) overlooks(other *cluster) bool {
	flags := c.leader().process.Cluster.Members
	return c.network() == other.network() && !strings.Contains(flags, other.leader().host+"=")
}

// awaitRecord lets a leader find a successor in the location, within twelve intervals, and store its record.
func (l *life) awaitRecord() { l.pass(14 * l.interval) }

// awaitBoth waits until both sides have stored all their writes, and judges the location.
func (l *life) awaitBoth(both []*cluster) {
	for _, side := range both {
		side.awaitStored()
	}
	l.judge()
	l.look().judgeRefusal(both...)
}

// outlast lets one side write for longer than the retention. The end of the idle one must stay restorable.
func (l *life) outlast(both []*cluster) {
	busy := l.random.IntN(2)
	idle := both[1-busy]
	for range 4 {
		both[busy].put(0)
		l.pass(l.retention / 2)
		if v := l.look(); v.restorable(idle) < idle.last().index {
			l.t.Fatalf("rule 8: the last write of %s is pruned beside %s:\n%s", idle.name, both[busy].name, v)
		}
	}
	l.awaitBoth(both)
	l.count("both outlast the retention")
}

// choose stops one side, and drops its log. A cluster with lower revisions is only chosen by a recovery.
func (l *life) choose(c *cluster) {
	loser := c
	if c.last().revision > l.seen && l.oneIn(3) {
		loser = l.production()
		l.stopStandby() // it follows the side that is given up
		l.keepOlder()
		l.line = append(l.line, c)
		l.seen = c.last().revision
		l.count("chose the copy")
	}
	l.say("a person drops the log of %s", loser.name)
	members := loser.running()
	loser.halt(false)
	_, err := (&timeline.Keeper{Place: l.place, Clock: l.now, Timeline: loser.timeline}).Drop(l.ctx)
	l.check(err)
	l.forked = false
	loser.dropped = true
	l.judge()
	l.comeBack(l.leaveBehind("dropped side", loser, members))
}
