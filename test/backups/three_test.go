// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"slices"
	"time"
)

// stepsOfThree are drawn only while production has three members.
var stepsOfThree = []step{
	{"member down or up", 10, (*life).toggleMember},
	{"lost leader", 10, (*life).loseLeader},
	{"power cut", 6, (*life).powerCut},
	{"lost quorum", 5, (*life).loseQuorum},
	{"restore on one node", 6, func(l *life) { l.restoreOneNode(1) }},
	{"restore of one founder", 6, func(l *life) { l.restoreOneNode(3) }},
	{"recover on one node", 7, (*life).recoverOneNode},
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
	c.check(leader.process.log.TransferLeadership(c.ctx, pick(c.life, others...).process.id.MemberID))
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
func (l *life) toggleMember() {
	c := l.production()
	if len(c.down()) == 0 {
		c.takeOut(pick(l, c.members...), l.oneIn(2))
		c.work(l.upTo(10 * time.Second))
		if l.oneIn(2) {
			return
		}
	}
	c.complete()
}

// loseLeader kills the leader, or cuts it off from the others. It has acknowledged writes that it has not stored. One
// that is cut off goes on leading for a while, and stores them beside the new leader.
func (l *life) loseLeader() {
	c := l.production()
	c.complete()
	c.work(l.upTo(3 * time.Second))
	old := c.leader()
	if l.oneIn(2) {
		c.takeOut(old, true)
		l.count("killed leader")
	} else {
		l.say("%s of %s is cut off", old.host, c.name)
		old.cut.Store(true)
		c.agree()
		l.count("leader cut off")
	}
	c.work(l.upTo(30 * time.Second))
	old.cut.Store(false)
	l.pass(2 * heartbeat) // it learns of the new term
	c.agree()
	c.complete()
	l.settle()
}

// powerCut kills the members that run. Then all three start, and one that lags comes first.
func (l *life) powerCut() {
	c := l.production()
	if len(c.down()) == 0 {
		c.takeOut(pick(l, c.members...), l.oneIn(2))
	}
	c.work(l.upTo(5 * time.Second))
	lagging := c.down()
	others := c.running()
	c.halt(true)
	c.connect(true)
	l.bootAll(lagging)
	if !lagging[0].process.starts() {
		l.count("lagging member waits for its peers")
	}
	c.resume(others, true)
	c.follow(lagging[0])
	c.storeBackups(0)
}

// loseQuorum loses two members for good, and recovers the third. That one may have been down, and lack stored writes.
func (l *life) loseQuorum() {
	c := l.production()
	c.put(0)
	l.settle()
	c.work(l.upTo(3 * time.Second))
	lost := l.lose()
	m := pick(l, c.members...)
	l.takeAway(lost, m)
	lacks := c.recordOf(m).revision < c.at(l.look().stored(c)).revision
	l.takeOver(l.recover(c, m, lacks))
}

// restoreOneNode stops a member, and restores its node as one of some founders.
func (l *life) restoreOneNode(founders int) {
	c := l.production()
	c.complete()
	m := pick(l, c.members...)
	c.takeOut(m, false)
	machines := slices.Insert(machinesOf(c.running()), 0, m.machine)
	l.goOnWithout(l.restoreBeside(false, machines[:founders], 1))
}

// recoverOneNode recovers a member that is cut off, as a person does who takes the other two for lost.
func (l *life) recoverOneNode() {
	c := l.production()
	c.complete()
	c.put(0)
	l.settle()
	m := pick(l, c.members...)
	m.cut.Store(true)
	c.agree()
	c.haltOnly([]*member{m}, l.oneIn(2))
	m.cut.Store(false)
	l.goOnWithout(l.recover(c, l.image(m), false))
}

// goOnWithout lets two members go on, while the node of the third has the first member of a new cluster.
func (l *life) goOnWithout(made *cluster) {
	l.production().work(l.upTo(5 * time.Second))
	l.settle()
	waiting := l.image(made.members[0]) // a copy, because a member that waits remembers its rivals
	l.bootStray(made, waiting)
	l.bootBlindStray(made)
}

// bootStray is rule 6: a member that has never served sees that production has gone on. It waits, and stops nobody.
func (l *life) bootStray(made *cluster, stray *member) {
	v := l.look()
	c := l.production()
	byPeers := l.oneIn(2)
	l.say("%s starts after %s: it reaches its peers %t, or else the location", stray.host, made.cause, byPeers)
	stray.cut.Store(!byPeers)
	l.setLink(stray.machine, !byPeers)
	l.bootAll([]*member{stray})
	if stray.process.starts() {
		l.t.Fatalf("rule 6: %s starts, and %s has gone on:\n%s", stray.host, c.name, v)
	}
	v.judgeAdvice(made, stray)
	stray.cut.Store(false)
	l.restart()
	if stray.process.starts() {
		l.t.Fatalf("rule 6: %s starts during a restart of %s", stray.host, c.name)
	}
	endAll([]*member{stray})
	l.count("restart beside a node after " + made.cause)
}

// bootBlindStray starts such a member while it reaches nothing. An only member then serves. One of three has no quorum,
// and must stop nobody.
func (l *life) bootBlindStray(made *cluster) {
	stray := made.members[0]
	l.say("%s starts after %s, and reaches nothing", stray.host, made.cause)
	stray.cut.Store(true)
	l.setLink(stray.machine, false)
	l.bootAll([]*member{stray})
	if !stray.process.starts() {
		l.t.Fatalf("rule 7: a location that is down stops %s: %+v", stray.host, stray.process.reason())
	}
	stray.cut.Store(false)
	if !made.isThree() {
		made.serve(made.members)
		l.serveBeside(made)
		l.count("one node served beside two")
		return
	}
	stray.process.open(made.peersOf(stray))
	l.restart()
	l.production().put(0)
	endAll([]*member{stray})
	l.production().complete() // a person has put the old directory back
	l.count("restart beside a founder without a quorum")
}
