// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/internal/backup/standby"
	"keelson.io/keelson/internal/start"
)

func (l *life) restart() { l.production().restart() }

// restart stops the members that run, and starts them again. It must never make them wait.
func (c *cluster) restart() {
	l := c.life
	killed := l.oneIn(2)
	up := !l.oneIn(4)
	l.say("%s restarts: killed %t, location up %t", c.name, killed, up)
	members := c.running()
	c.halt(killed)
	l.pass(l.upTo(pick(l, time.Second, 30*time.Second)))
	c.resume(members, up)
	if killed {
		l.count("restart after a kill")
	}
	if !up {
		l.count("restart without the location")
	}
	if len(members) == 3 {
		l.count("restart of three")
	}
}

// resume starts members that must not wait. up says that they reach the location during their start.
func (c *cluster) resume(members []*member, up bool) {
	c.connect(up)
	c.startOnly(members)
	c.connect(true)
	c.storeBackups(0)
}

// revert sets production's disk back, behind writes that are stored. It returns the directories that had them.
func (l *life) revert() *remnant {
	c := l.production()
	if c.older == nil {
		l.keepImage()
	}
	c.work(l.upTo(10 * time.Second))
	l.settle()
	c.work(l.upTo(2 * time.Second))
	r := c.older
	c.older = nil
	lost := l.lose()
	c.connect(true)
	v := l.look()
	l.bootAll(r.members)
	for _, m := range starters(r.members) {
		l.t.Fatalf("rule 3: %s of %s starts at entry %d, and later writes are stored:\n%s", m.host, c.name, m.index, v)
	}
	for _, m := range r.members {
		v.judgeAdvice(c, m)
	}
	endAll(r.members)
	if l.oneIn(3) {
		l.replace()
	} else {
		l.succeed(l.recover(c, pick(l, r.members...), true))
	}
	return lost
}

// recover does to a member of a cluster what "keelsonctl recover PLACE --lose-stored-writes" does, and returns the
// cluster that it makes. lacks says that the location has writes which that gives up.
func (l *life) recover(c *cluster, m *member, lacks bool) *cluster {
	v := l.look()
	has := c.recordOf(m)
	users, err := authority.New(authority.Options{Token: authority.SimpleToken})
	l.check(err)
	defer users.Close()
	s, err := m.dir.OpenSurvivor(l.ctx, users)
	l.check(err)
	defer func() { l.check(s.Close()) }()
	backups, err := catalog.Read(l.ctx, l.place, time.Now())
	l.check(err)
	later, err := restore.Compare(s, backups, start.ReadRivals(m.dir))
	l.check(err)
	if lacks && len(later) == 0 {
		l.t.Fatalf("rule 5: recover gives up stored writes without a word, on %s of %s:\n%s", m.host, c.name, v)
	}
	done, err := s.Continue(l.ctx, l.root)
	l.check(err)
	if done.Last != has.revision || done.Revision <= v.highest() {
		l.t.Fatalf("rule 9: %s of %s has revision %d, and is recovered as %+v:\n%s", m.host, c.name, has.revision, done, v)
	}
	l.count("recovered")
	if c.isThree() {
		l.count("recovered from three")
	}
	recovered := l.newCluster("a recovery", has.state, done.Revision, &member{machine: l.plug(m.network, m.host, m.url), dir: m.dir})
	l.say("%s is %s of %s, recovered from revision %d, and continues at %d", recovered.name, m.host, c.name, done.Last, done.Revision)
	return recovered
}

// loseDisk starts members without data in production's place. Only a restore may follow.
func (l *life) loseDisk() {
	if l.look().Highest() <= 1 { // backups without a key stop no founder
		l.production().put(0)
		l.settle()
	}
	l.lose()
	machines := machinesOf(l.production().members)
	names := "same names"
	up := !l.oneIn(3)
	if l.oneIn(2) {
		machines = l.nextMachines()
		names = "new names"
	}
	members := l.emptyMembers(machines)
	for _, m := range members {
		l.setLink(m.machine, up)
	}
	l.bootAll(members)
	for _, m := range members {
		if m.process.starts() {
			l.t.Fatalf("rule 3: %s founds an empty cluster (location up: %t):\n%s", m.host, up, l.look())
		}
		if why := m.process.reason(); up && !strings.Contains(why.Why+why.Cure, "keelsonctl snapshot restore") {
			l.t.Fatalf("%s has no data, and does not name the restore: %+v", m.host, why)
		}
	}
	endAll(members)
	l.count("lost disk with " + names)
	l.replace()
}

// restoreTwice has two people restore production, and start their members in any order. Those that see each other may
// start at one moment.
func (l *life) restoreTwice() {
	l.lose()
	v := l.look()
	a := l.restore(v, v.drawPlanned(), l.nextMachines())
	b := l.restore(v, v.drawPlanned(), l.newMachines(pick(l, a.network(), new(network)), pick(l, 1, l.size)))
	if l.oneIn(2) {
		a, b = b, a
	}
	if a.network() == b.network() && l.oneIn(2) {
		both := slices.Concat(a.members, b.members)
		l.bootAll(both)
		aStarts := a.isQuorum(starters(a.members))
		bStarts := b.isQuorum(starters(b.members))
		if aStarts == bStarts {
			l.t.Fatalf("rule 7: %s and %s start together, and the answer to both is %t", a.name, b.name, aStarts)
		}
		if bStarts {
			a, b = b, a
		}
		endAll(both)
		l.count("two restores at one moment")
	}
	spare := &remnant{kind: "second restore", cluster: b, members: b.members, next: len(l.line)}
	l.succeed(a)
	l.remnants = append(l.remnants, spare)
	if l.oneIn(2) {
		l.settle()
	}
	l.comeBack(spare)
}

// promoteEarly promotes the standby while production writes.
func (l *life) promoteEarly() {
	c := l.production()
	if l.standby == nil {
		l.useStandby()
	}
	c.put(0)
	l.settle()
	m := l.newMachines(l.nextNetwork(), 1)[0]
	p := standby.Promotion{Dir: l.standby.dir, Founding: l.founding(m, nil), Place: l.place, Clock: l.now, Warn: func(string) {}}
	refusal := make(chan error, 1)
	go func() {
		_, err := p.Run(l.ctx)
		refusal <- err
	}()
	for len(refusal) == 0 {
		c.put(0)
		l.pass(l.upTo(l.interval * 3 / 4))
	}
	err := <-refusal
	if err == nil {
		l.t.Fatalf("rule 6: the standby is promoted while %s writes:\n%s", c.name, l.look())
	}
	l.say("the promotion is refused: %v", err)
	if strings.Contains(err.Error(), "still ships") {
		l.count("refused beside a cluster that writes")
	}
}
