// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"errors"
	"os"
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

// remnant is a data directory that is not production's, and may come back.
type remnant struct {
	kind    string
	machine *machine
	dir     datadir.Dir
	// next is the place in life.line of the first production that came after it.
	next int
	// last is the last request that it has. It is nil if it has never run.
	last *record
}

// image copies the directory of a member that runs. Nothing moves meanwhile, so it is what a kill leaves: the store may
// lack the end of the log.
func (c *cluster) image() datadir.Dir {
	c.pass(0)
	dir := datadir.New(c.path("member"), "")
	c.check(os.CopyFS(dir.Data, os.DirFS(c.dir.Data)))
	return dir
}

// keepImage gives production an older disk to come back to.
func (l *life) keepImage() {
	c := l.production()
	c.older = &remnant{"older disk", c.machine, c.image(), len(l.line), c.last()}
}

// halt stops a member, or kills it.
func (c *cluster) halt(killed bool) {
	dir := c.dir
	if killed {
		c.connect(false)
		dir = c.image()
	}
	c.stop(killed)
	c.dir = dir
}

// restart must never make production wait.
func (l *life) restart() {
	c, killed, up := l.production(), l.oneIn(2), !l.oneIn(4)
	l.say("%s restarts: killed %t, location up %t", c.name, killed, up)
	c.halt(killed)
	l.pass(l.upTo(pick(l, time.Second, 30*time.Second)))
	c.connect(up)
	c.start()
	c.connect(true)
	c.lead(0)
	if killed {
		l.count("restart after a kill")
	}
	if !up {
		l.count("restart without the location")
	}
}

// shows says whether the location has a snapshot of a cluster's timeline.
func (v *view) shows(c *cluster) bool {
	return c.timeline != 0 && slices.ContainsFunc(v.Snapshots, func(m *archive.Manifest) bool { return m.Timeline == c.timeline })
}

// comeBack starts a remnant up to the point where it would accept writes. It is rule 5.
func (l *life) comeBack(r *remnant) {
	v, c, up := l.look(), l.production(), !l.oneIn(5)
	m := &machine{host: r.machine.host, url: r.machine.url, network: r.machine.network, link: l.path("link"), clock: &wallClock{Clock: l.now}}
	l.setLink(m, up)
	shown, seen := up && slices.ContainsFunc(l.line[r.next:], v.shows), m.sees(c.machine)
	l.say("the %s of %s returns: the location shows a successor %t, a peer %t", r.kind, m.host, shown, seen)
	p := l.boot(m, r.dir)
	started := p.starts()
	why := p.reason()
	p.end()
	switch {
	case started && (shown || seen && !c.beganLate):
		l.t.Fatalf("rule 5: the %s of %s starts, and %s has taken its place:\n%s", r.kind, m.host, c.name, v)
	case !started && !up && !seen:
		l.t.Fatalf("rule 5: a location that is down stops the %s of %s: %+v", r.kind, m.host, why)
	case started:
		l.count("return that nothing can stop")
		return
	}
	l.countReturn(v, r, shown)
	if shown && r.last != nil && l.oneIn(3) {
		l.check(l.survivor(r).Close())
	}
	if r.kind != "older disk" { // that one also lacks stored writes, which no flag overrules
		l.overrule(m, r.dir, why)
	}
}

func (l *life) countReturn(v *view, r *remnant, shown bool) {
	l.count("stopped " + r.kind)
	if !shown {
		l.count("stopped by a peer")
		return
	}
	l.count("stopped after " + l.line[r.next].cause)
	if r.last != nil && !v.shows(l.line[r.next-1]) && !v.shows(l.line[r.next]) {
		l.count("stopped generations later")
	}
	if l.production().beganLate {
		l.count("stopped in spite of a clock")
	}
}

// overrule does what the cures of a member say, until it starts.
func (l *life) overrule(m *machine, dir datadir.Dir, why start.Reason) {
	var ids []string
	for {
		_, id, found := strings.Cut(why.Cure, "--overrule-successor=")
		if !found || slices.Contains(ids, id) {
			l.t.Fatalf("rule 5: %s waits with --overrule-successor=%s: %+v\n%s", m.host, strings.Join(ids, ","), why, l.look())
		}
		ids = append(ids, id)
		p := l.boot(m, dir, ids...)
		started := p.starts()
		why = p.reason()
		p.end()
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
	p := l.boot(c.machine, r.dir)
	if p.starts() {
		l.t.Fatalf("rule 3: %s starts at revision %d, and has stored later ones:\n%s", c.name, r.last.revision, l.look())
	}
	p.end()
	if l.oneIn(3) {
		l.replace()
		return
	}
	s := l.survivor(r)
	done, err := s.Continue(l.ctx, r.dir.Data)
	l.check(errors.Join(err, s.Close()))
	l.count("recovered")
	recovered := l.newCluster("a recovery", c.machine, r.dir, r.last.state)
	l.say("%s is recovered from revision %d, and continues at %d", recovered.name, done.Last, done.Revision)
	l.succeed(recovered)
}

// survivor opens a directory that lacks stored writes, and compares it with the location as "keelsonctl recover" does.
func (l *life) survivor(r *remnant) *datadir.Survivor {
	users, err := authority.New(authority.Options{Token: authority.SimpleToken})
	l.check(err)
	l.t.Cleanup(users.Close)
	s, err := r.dir.OpenSurvivor(l.ctx, users)
	l.check(err)
	backups, err := catalog.ReadRecent(l.ctx, archive.Scheduled(l.place), time.Now())
	l.check(err)
	later, err := restore.Compare(s, backups)
	l.check(err)
	if later == nil {
		l.t.Fatalf("rule 2: recover gives up stored writes without a word, for the %s of %s:\n%s", r.kind, r.machine.host, l.look())
	}
	l.count("recover refused")
	return s
}

// loseDisk starts a member without data in production's place. Only a restore may follow.
func (l *life) loseDisk() {
	if l.look().Highest() <= 1 { // backups without a key stop no founder
		l.production().put(0)
		l.settle()
	}
	l.lose()
	m, names, up := l.production().machine, "same names", !l.oneIn(3)
	if l.oneIn(2) {
		m, names = l.nextMachine(), "new names"
	}
	l.setLink(m, up)
	p := l.boot(m, datadir.New(l.path("member"), ""))
	if p.starts() {
		l.t.Fatalf("rule 5: %s founds an empty cluster (location up: %t):\n%s", m.host, up, l.look())
	}
	if why := p.reason(); up && !strings.Contains(why.Why+why.Cure, "keelsonctl snapshot restore") {
		l.t.Fatalf("%s has no data, and does not name the restore: %+v", m.host, why)
	}
	p.end()
	l.count("lost disk with " + names)
	l.replace()
}

// restoreTwice has two people restore production, and start their members in any order. Those that see each other may
// start at one moment.
func (l *life) restoreTwice() {
	l.lose()
	v := l.look()
	a := l.restore(v, v.drawPlanned(), false, l.nextMachine())
	b := l.restore(v, v.drawPlanned(), false, l.newMachine(pick(l, a.machine, nil)))
	if l.oneIn(2) {
		a, b = b, a
	}
	if a.sees(b.machine) && l.oneIn(2) {
		p, q := l.boot(a.machine, a.dir), l.boot(b.machine, b.dir)
		if first, second := p.starts(), q.starts(); first == second {
			l.t.Fatalf("rule 5: %s and %s start together, and the answer to both is %t", a.name, b.name, first)
		} else if second {
			a, b = b, a
		}
		p.end()
		q.end()
		l.count("two restores at one moment")
	}
	spare := &remnant{kind: "second restore", machine: b.machine, dir: b.dir, next: len(l.line)}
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
	p := standby.Promotion{Dir: l.standby.dir, Founding: l.founding(l.nextMachine()), Place: l.place, Clock: l.now, Warn: func(string) {}}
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
