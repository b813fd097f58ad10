// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"errors"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/etcdapi/authority"
	"keelson.io/keelson/internal/backup/catalog"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/internal/backup/standby"
	"keelson.io/keelson/internal/start"
	"keelson.io/keelson/sqlstore/archive"
)

// remnant has data directories of a cluster that are not production's, and may come back.
type remnant struct {
	kind    string
	cluster *cluster
	members []*member
	// next is the place in life.line of the first production that came after it.
	next int
}

// keepImage gives production older disks to come back to.
func (l *life) keepImage() {
	c := l.production()
	c.older = &remnant{kind: "older disk", cluster: c, next: len(l.line)}
	for _, m := range c.members {
		c.older.members = append(c.older.members, l.image(m))
	}
}

// restart stops all members of production, and starts them again. It must never make them wait.
func (l *life) restart() { l.production().restart() }

func (c *cluster) restart() {
	l := c.life
	killed, up := l.oneIn(2), !l.oneIn(4)
	l.say("%s restarts: killed %t, location up %t", c.name, killed, up)
	members := c.running()
	c.halt(killed)
	l.pass(l.upTo(pick(l, time.Second, 30*time.Second)))
	c.connect(up)
	c.startOnly(members)
	c.connect(true)
	c.storeBackups(0)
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

// shows says whether the location has a snapshot of a cluster's timeline.
func (v *view) shows(c *cluster) bool {
	return c.timeline != 0 && slices.ContainsFunc(v.Snapshots, func(m *archive.Manifest) bool { return m.Timeline == c.timeline })
}

// bringBack draws some members of a remnant, and gives them machines with their old names and addresses. If one of
// those is in use, they are in a network of their own.
func (l *life) bringBack(r *remnant) []*member {
	first, count := l.random.IntN(len(r.members)), 1+l.random.IntN(len(r.members))
	members := slices.Concat(r.members, r.members)[first : first+count]
	n := members[0].network
	if slices.ContainsFunc(members, func(m *member) bool { return n.at(m.url) != nil }) {
		n = new(network)
	}
	for _, m := range r.members {
		m.machine = l.plug(n, m.host, m.url)
	}
	return members
}

// comeBack starts a remnant up to the point where it would accept writes. It is rule 5.
func (l *life) comeBack(r *remnant) {
	v, c, up := l.look(), l.production(), !l.oneIn(5)
	members := l.bringBack(r)
	for _, m := range members {
		l.setLink(m.machine, up)
	}
	m := members[0]
	shown, seen := up && slices.ContainsFunc(l.line[r.next:], v.shows), m.network == c.network()
	l.say("%d of the %s of %s return: the location shows a successor %t, a peer %t", len(members), r.kind, r.cluster.name, shown, seen)
	l.bootAll(members)
	started := len(starters(members))
	why := m.process.reason()
	endAll(members)
	switch {
	case started > 0 && (shown || seen && !c.beganLate):
		l.t.Fatalf("rule 5: the %s of %s starts, and %s has taken its place:\n%s", r.kind, m.host, c.name, v)
	case started < len(members) && !up && !seen:
		l.t.Fatalf("rule 5: a location that is down stops the %s of %s: %+v", r.kind, m.host, why)
	case started > 0:
		l.count("return that nothing can stop")
		return
	}
	l.countReturn(v, r, shown)
	if len(r.members) == 3 {
		l.count(map[bool]string{true: "stopped alone", false: "stopped as a quorum"}[len(members) == 1])
	}
	if shown && r.cluster.ledger != nil && l.oneIn(3) {
		l.check(l.survivor(m).Close())
	}
	if r.kind != "older disk" && len(r.members) == 1 { // the others may lack stored writes, which no flag overrules
		l.overrule(m, why)
	}
}

func (l *life) countReturn(v *view, r *remnant, shown bool) {
	l.count("stopped " + r.kind)
	if !shown {
		l.count("stopped by a peer")
		return
	}
	l.count("stopped after " + l.line[r.next].cause)
	if r.cluster.ledger != nil && !v.shows(l.line[r.next-1]) && !v.shows(l.line[r.next]) {
		l.count("stopped generations later")
	}
	if l.production().beganLate {
		l.count("stopped in spite of a clock")
	}
}

// overrule does what the cures of a member say, until it starts.
func (l *life) overrule(m *member, why start.Reason) {
	var ids []string
	for {
		_, id, found := strings.Cut(why.Cure, "--overrule-successor=")
		if !found || slices.Contains(ids, id) {
			l.t.Fatalf("rule 5: %s waits with --overrule-successor=%s: %+v\n%s", m.host, strings.Join(ids, ","), why, l.look())
		}
		ids = append(ids, id)
		l.bootAll([]*member{m}, ids...)
		started := m.process.starts()
		why = m.process.reason()
		endAll([]*member{m})
		if started {
			l.count("overruled")
			return
		}
	}
}

// returns brings back some of the directories that the life has left behind.
func (l *life) returns() {
	if len(l.remnants) == 0 {
		l.disaster()
	}
	for range 2 {
		l.comeBack(pick(l, l.remnants...))
	}
}

// longAbsence lets the location forget a production and its successor.
func (l *life) longAbsence() {
	l.disaster()
	old := l.remnants[len(l.remnants)-1]
	l.disaster()
	for range 5 {
		l.production().put(0)
		l.pass(l.retention / 2)
	}
	l.comeBack(old)
}

// revert sets production's disk back, behind writes that are stored.
func (l *life) revert() {
	c := l.production()
	if c.older == nil {
		l.keepImage()
	}
	c.work(l.upTo(10 * time.Second))
	l.settle()
	c.work(l.upTo(2 * time.Second))
	r := c.older
	c.older = nil
	l.lose()
	c.connect(true)
	l.bootAll(r.members)
	for _, m := range starters(r.members) {
		l.t.Fatalf("rule 3: %s of %s starts at entry %d, and later writes are stored:\n%s", m.host, c.name, m.index, l.look())
	}
	endAll(r.members)
	if l.oneIn(3) {
		l.replace()
		return
	}
	m := pick(l, r.members...)
	s := l.survivor(m)
	done, err := s.Continue(l.ctx, m.dir.Data)
	l.check(errors.Join(err, s.Close()))
	l.count("recovered")
	if c.isThree() {
		l.count("recovered from three")
	}
	recovered := l.newCluster("a recovery", c.at(m.index).state, m)
	l.say("%s is recovered from revision %d, and continues at %d", recovered.name, done.Last, done.Revision)
	l.succeed(recovered)
}

// survivor opens a directory that lacks stored writes, and compares it with the location as "keelsonctl recover" does.
func (l *life) survivor(m *member) *datadir.Survivor {
	users, err := authority.New(authority.Options{Token: authority.SimpleToken})
	l.check(err)
	l.t.Cleanup(users.Close)
	s, err := m.dir.OpenSurvivor(l.ctx, users)
	l.check(err)
	backups, err := catalog.ReadRecent(l.ctx, archive.Scheduled(l.place), time.Now())
	l.check(err)
	later, err := restore.Compare(s, backups)
	l.check(err)
	if later == nil {
		l.t.Fatalf("rule 2: recover gives up stored writes without a word, on %s:\n%s", m.host, l.look())
	}
	l.count("recover refused")
	return s
}

// loseDisk starts members without data in production's place. Only a restore may follow.
func (l *life) loseDisk() {
	if l.look().Highest() <= 1 { // backups without a key stop no founder
		l.production().put(0)
		l.settle()
	}
	l.lose()
	machines, names, up := machinesOf(l.production().members), "same names", !l.oneIn(3)
	if l.oneIn(2) {
		machines, names = l.nextMachines(), "new names"
	}
	members := l.emptyMembers(machines)
	for _, m := range members {
		l.setLink(m.machine, up)
	}
	l.bootAll(members)
	for _, m := range members {
		if m.process.starts() {
			l.t.Fatalf("rule 5: %s founds an empty cluster (location up: %t):\n%s", m.host, up, l.look())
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
	a := l.restore(v, v.drawPlanned(), false, l.newMachines(l.nextNetwork(), 1))
	b := l.restore(v, v.drawPlanned(), false, l.newMachines(pick(l, a.network(), new(network)), 1))
	if l.oneIn(2) {
		a, b = b, a
	}
	if a.network() == b.network() && l.oneIn(2) {
		both := slices.Concat(a.members, b.members)
		l.bootAll(both)
		if first, second := both[0].process.starts(), both[1].process.starts(); first == second {
			l.t.Fatalf("rule 5: %s and %s start together, and the answer to both is %t", a.name, b.name, first)
		} else if second {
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
		l.t.Fatalf("rule 5: the standby is promoted while %s writes:\n%s", c.name, l.look())
	}
	l.say("the promotion is refused: %v", err)
	if strings.Contains(err.Error(), "still ships") {
		l.count("refused beside a cluster that writes")
	}
}
