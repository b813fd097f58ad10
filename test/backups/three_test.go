// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"slices"
	"time"
)

// stepsOfThree are drawn only while production has three members.
var stepsOfThree = []step{
	{"member down or up", 6, (*life).toggleMember},
	{"lost leader", 5, (*life).loseLeader},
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
