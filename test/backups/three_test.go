// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"slices"
	"time"
)

// stepsOfThree are drawn only while production has three members.
var stepsOfThree = []step{
	{"member down or up", 10, (*scenario).toggleMember},
	{"lost leader", 10, (*scenario).loseLeader},
	{"power cut", 6, (*scenario).powerCut},
	{"lost quorum", 5, (*scenario).loseQuorum},
	{"restore on one node", 6, func(sc *scenario) { sc.restoreOneNode(1) }},
	{"restore of one founder", 6, func(sc *scenario) { sc.restoreOneNode(3) }},
	{"recover on one node", 7, (*scenario).recoverOneNode},
}

// complete starts the member that is down, if there is one.
func (c *cluster) complete() {
	for _, m := range c.down() {
		if m.index < c.last().index {
			c.count("member catches up")
		}
		c.setLink(m.machine, !c.oneIn(4))
		c.start()
		c.setLink(m.machine, true)
		c.storeBackups(0)
	}
}

// handOver makes another member the leader, as a leader does before it stops.
func (c *cluster) handOver() {
	leader := c.leader()
	others := slices.DeleteFunc(c.connected(), func(m *member) bool { return m == leader })
	c.check(leader.process.log.TransferLeadership(c.ctx, pick(c.scenario, others...).process.id.MemberID))
	c.pass(0)
	c.agree()
	c.count("handover")
}

// takeOut stops or kills one of three members that run. The other two go on.
func (c *cluster) takeOut(m *member, killed bool) {
	c.say("%s of %s stops: killed %t", m.host, c.name, killed)
	if m == c.leader() && !killed {
		c.handOver()
	}
	c.haltOnly([]*member{m}, killed)
	c.agree()
}

// toggleMember starts the member that is down, or else stops one. That may stay down during the next steps.
func (sc *scenario) toggleMember() {
	c := sc.production()
	if len(c.down()) == 0 {
		c.takeOut(pick(sc, c.members...), sc.oneIn(2))
		c.work(sc.upTo(10 * time.Second))
		if sc.oneIn(2) {
			return
		}
	}
	c.complete()
}

// loseLeader kills the leader, or cuts it off from the others. It has acknowledged writes that it has not stored. One
// that is cut off goes on leading for a while, and stores them beside the new leader.
func (sc *scenario) loseLeader() {
	c := sc.production()
	c.complete()
	c.work(sc.upTo(3 * time.Second))
	old := c.leader()
	if sc.oneIn(2) {
		c.takeOut(old, true)
		sc.count("killed leader")
	} else {
		sc.say("%s of %s is cut off", old.host, c.name)
		old.cut.Store(true)
		c.agree()
		sc.count("leader cut off")
	}
	c.work(sc.upTo(30 * time.Second))
	old.cut.Store(false)
	sc.pass(2 * heartbeat) // it learns of the new term
	c.agree()
	c.complete()
	sc.settle()
}

// powerCut kills the members that run. Then all three start, and one that lags comes first.
func (sc *scenario) powerCut() {
	c := sc.production()
	if len(c.down()) == 0 {
		c.takeOut(pick(sc, c.members...), sc.oneIn(2))
	}
	c.work(sc.upTo(5 * time.Second))
	lagging := c.down()
	others := c.running()
	c.halt(true)
	c.connect(true)
	sc.bootAll(lagging)
	if !lagging[0].process.starts() {
		sc.count("lagging member waits for its peers")
	}
	c.resume(others, true)
	c.follow(lagging[0])
	c.storeBackups(0)
}

// loseQuorum loses two members for good, and recovers the third. That one may have been down, and lack stored writes.
func (sc *scenario) loseQuorum() {
	c := sc.production()
	c.put(0)
	sc.settle()
	c.work(sc.upTo(3 * time.Second))
	lost := sc.lose()
	m := pick(sc, c.members...)
	sc.takeAway(lost, m)
	lacks := c.recordOf(m).revision < c.at(sc.look().stored(c)).revision
	sc.takeOver(sc.recover(c, m, lacks))
}

// restoreOneNode stops a member, and restores its node as one of some initial members.
func (sc *scenario) restoreOneNode(initialMembers int) {
	c := sc.production()
	c.complete()
	m := pick(sc, c.members...)
	c.takeOut(m, false)
	machines := slices.Insert(machinesOf(c.running()), 0, m.machine)
	sc.goOnWithout(sc.restoreBeside(false, machines[:initialMembers], 1))
}

// recoverOneNode recovers a member that is cut off, as a person does who takes the other two for lost.
func (sc *scenario) recoverOneNode() {
	c := sc.production()
	c.complete()
	c.put(0)
	sc.settle()
	m := pick(sc, c.members...)
	m.cut.Store(true)
	c.agree()
	c.haltOnly([]*member{m}, sc.oneIn(2))
	m.cut.Store(false)
	sc.goOnWithout(sc.recover(c, sc.image(m), false))
}

// goOnWithout lets two members go on, while the node of the third has the first member of a new cluster.
func (sc *scenario) goOnWithout(made *cluster) {
	sc.production().work(sc.upTo(5 * time.Second))
	sc.settle()
	waiting := sc.image(made.members[0]) // a copy, because a member that waits remembers its successors
	sc.bootNewMember(made, waiting)
	sc.bootIsolatedNewMember(made)
}

// bootNewMember is rule 6: a member that has never served sees that production has gone on. It waits, and stops nobody.
func (sc *scenario) bootNewMember(made *cluster, newMember *member) {
	v := sc.look()
	c := sc.production()
	byPeers := sc.oneIn(2)
	sc.say("%s starts after %s: it reaches its peers %t, or else the location", newMember.host, made.cause, byPeers)
	newMember.cut.Store(!byPeers)
	sc.setLink(newMember.machine, !byPeers)
	sc.bootAll([]*member{newMember})
	if newMember.process.starts() {
		sc.t.Fatalf("rule 6: %s starts, and %s has gone on:\n%s", newMember.host, c.name, v)
	}
	v.verifyAdvice(made, newMember)
	newMember.cut.Store(false)
	sc.restart()
	if newMember.process.starts() {
		sc.t.Fatalf("rule 6: %s starts during a restart of %s", newMember.host, c.name)
	}
	endAll([]*member{newMember})
	sc.count("restart beside a node after " + made.cause)
}

// bootIsolatedNewMember starts such a member while it reaches nothing. An only member then serves. One of three has no
// quorum, and must stop nobody.
func (sc *scenario) bootIsolatedNewMember(made *cluster) {
	newMember := made.members[0]
	sc.say("%s starts after %s, and reaches nothing", newMember.host, made.cause)
	newMember.cut.Store(true)
	sc.setLink(newMember.machine, false)
	sc.bootAll([]*member{newMember})
	if !newMember.process.starts() {
		sc.t.Fatalf("rule 7: a location that is down stops %s: %+v", newMember.host, newMember.process.reason())
	}
	newMember.cut.Store(false)
	if !made.isThree() {
		made.serve(made.members)
		sc.serveBeside(made)
		sc.count("one node served beside two")
		return
	}
	newMember.process.open(made.peersOf(newMember))
	sc.restart()
	sc.production().put(0)
	endAll([]*member{newMember})
	sc.production().complete() // a person has put the old directory back
	sc.count("restart beside a founder without a quorum")
}
