// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/backup/standby"
	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/server/start"
)

func (sc *scenario) restart() { sc.production().restart() }

// restart stops the members that run, and starts them again. It must never make them wait.
func (c *cluster) restart() {
	sc := c.scenario
	killed := sc.oneIn(2)
	up := !sc.oneIn(4)
	sc.say("%s restarts: killed %t, location up %t", c.name, killed, up)
	members := c.running()
	c.halt(killed)
	sc.pass(sc.upTo(pick(sc, time.Second, 30*time.Second)))
	c.resume(members, up)
	if killed {
		sc.count("restart after a kill")
	}
	if !up {
		sc.count("restart without the location")
	}
	if len(members) == 3 {
		sc.count("restart of three")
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
func (sc *scenario) revert() *oldDirs {
	c := sc.production()
	if c.older == nil {
		sc.keepImage()
	}
	c.work(sc.upTo(10 * time.Second))
	sc.settle()
	c.work(sc.upTo(2 * time.Second))
	r := c.older
	c.older = nil
	lost := sc.lose()
	c.connect(true)
	v := sc.look()
	sc.bootAll(r.members)
	for _, m := range starters(r.members) {
		sc.t.Fatalf("rule 3: %s of %s starts at entry %d, and later writes are stored:\n%s", m.host, c.name, m.index, v)
	}
	for _, m := range r.members {
		v.verifyAdvice(c, m)
	}
	endAll(r.members)
	if sc.oneIn(3) {
		sc.replace()
	} else {
		sc.succeed(sc.recover(c, pick(sc, r.members...), true))
	}
	return lost
}

// recover does to a member of a cluster what "keelsonctl recover PLACE --lose-stored-writes" does, and returns the
// cluster that it makes. lacks says that the location has writes which that gives up.
func (sc *scenario) recover(c *cluster, m *member, lacks bool) *cluster {
	v := sc.look()
	has := c.recordOf(m)
	users, err := authority.New(authority.Options{Token: authority.SimpleToken})
	sc.check(err)
	defer users.Close()
	s, err := m.dir.OpenSurvivor(sc.ctx, users)
	sc.check(err)
	defer func() { sc.check(s.Close()) }()
	backups, err := catalog.Read(sc.ctx, sc.place, time.Now())
	sc.check(err)
	later, err := restore.Compare(s, backups, start.ReadSeenClusters(m.dir))
	sc.check(err)
	if lacks && len(later) == 0 {
		sc.t.Fatalf("rule 5: recover gives up stored writes without a word, on %s of %s:\n%s", m.host, c.name, v)
	}
	done, err := s.Continue(sc.ctx, sc.root)
	sc.check(err)
	if done.Last != has.revision || done.Revision <= v.highest() {
		sc.t.Fatalf("rule 9: %s of %s has revision %d, and is recovered as %+v:\n%s", m.host, c.name, has.revision, done, v)
	}
	sc.count("recovered")
	if c.isThree() {
		sc.count("recovered from three")
	}
	recovered := sc.newCluster("a recovery", has.state, done.Revision, &member{machine: sc.newMachine(m.network, m.host, m.url), dir: m.dir})
	sc.say("%s is %s of %s, recovered from revision %d, and continues at %d", recovered.name, m.host, c.name, done.Last, done.Revision)
	return recovered
}

// loseDisk starts members without data in production's place. Only a restore may follow.
func (sc *scenario) loseDisk() {
	if sc.look().Highest() <= 1 { // backups without a key stop no bootstrap
		sc.production().put(0)
		sc.settle()
	}
	sc.lose()
	machines := machinesOf(sc.production().members)
	names := "same names"
	up := !sc.oneIn(3)
	if sc.oneIn(2) {
		machines = sc.nextMachines()
		names = "new names"
	}
	members := sc.emptyMembers(machines)
	for _, m := range members {
		sc.setLink(m.machine, up)
	}
	sc.bootAll(members)
	for _, m := range members {
		if m.process.starts() {
			sc.t.Fatalf("rule 3: %s founds an empty cluster (location up: %t):\n%s", m.host, up, sc.look())
		}
		if why := m.process.reason(); up && !strings.Contains(why.Why+why.Advice, "keelsonctl snapshot restore") {
			sc.t.Fatalf("%s has no data, and does not name the restore: %+v", m.host, why)
		}
	}
	endAll(members)
	sc.count("lost disk with " + names)
	sc.replace()
}

// restoreTwice has two people restore production, and start their members in any order. Those that see each other may
// start at one moment.
func (sc *scenario) restoreTwice() {
	sc.lose()
	v := sc.look()
	a := sc.restore(v, v.drawPlanned(), sc.nextMachines())
	b := sc.restore(v, v.drawPlanned(), sc.newMachines(pick(sc, a.network(), new(network)), pick(sc, 1, sc.size)))
	if sc.oneIn(2) {
		a, b = b, a
	}
	if a.network() == b.network() && sc.oneIn(2) {
		both := slices.Concat(a.members, b.members)
		sc.bootAll(both)
		aStarts := a.isQuorum(starters(a.members))
		bStarts := b.isQuorum(starters(b.members))
		if aStarts == bStarts {
			sc.t.Fatalf("rule 7: %s and %s start together, and the answer to both is %t", a.name, b.name, aStarts)
		}
		if bStarts {
			a, b = b, a
		}
		endAll(both)
		sc.count("two restores at one moment")
	}
	spare := &oldDirs{kind: "second restore", cluster: b, members: b.members, next: len(sc.productions)}
	sc.succeed(a)
	sc.leftBehind = append(sc.leftBehind, spare)
	if sc.oneIn(2) {
		sc.settle()
	}
	sc.comeBack(spare)
}

// promoteEarly promotes the standby while production writes.
func (sc *scenario) promoteEarly() {
	c := sc.production()
	if sc.standby == nil {
		sc.useStandby()
	}
	c.put(0)
	sc.settle()
	m := sc.newMachines(sc.nextNetwork(), 1)[0]
	p := standby.Promotion{Dir: sc.standby.dir, Founding: sc.initialCluster(m, nil), Place: sc.place, Clock: sc.now, Warn: func(string) {}}
	refusal := make(chan error, 1)
	go func() {
		_, err := p.Run(sc.ctx)
		refusal <- err
	}()
	for len(refusal) == 0 {
		c.put(0)
		sc.pass(sc.upTo(sc.interval * 3 / 4))
	}
	err := <-refusal
	if err == nil {
		sc.t.Fatalf("rule 6: the standby is promoted while %s writes:\n%s", c.name, sc.look())
	}
	sc.say("the promotion is refused: %v", err)
	if strings.Contains(err.Error(), "is still archiving") {
		sc.count("refused beside a cluster that writes")
	}
}
