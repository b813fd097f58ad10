// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"time"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/internal/backup/standby"
	"keelson.io/keelson/sqlstore/archive"
)

type step struct {
	name   string
	weight int
	run    func(*life)
}

var steps = []step{
	{"work", 13, func(l *life) { l.production().work(l.upTo(40 * time.Second)) }},
	{"idle", 6, func(l *life) { l.pass(l.upTo(100 * time.Second)) }},
	{"save", 4, (*life).saveByHand},
	{"change of leader", 6, (*life).changeLeader},
	{"outage", 4, (*life).outage},
	{"wrong clock", 3, (*life).wrongClock},
	{"trial", 4, (*life).trial},
	{"disaster", 2, (*life).disaster},
	{"clone", 1, (*life).runClone},
	{"late copy", 3, (*life).lateCopy},
	{"fork", 2, (*life).fork},
	{"standby", 4, (*life).useStandby},
	{"restart", 4, (*life).restart},
	{"return", 4, (*life).returns},
	{"unnoticed return", 2, (*life).returnsUnnoticed},
	{"long absence", 2, (*life).longAbsence},
	{"reverted disk", 3, func(l *life) { l.revert() }},
	{"lost disk", 3, (*life).loseDisk},
	{"two restores", 2, (*life).restoreTwice},
	{"early promotion", 1, (*life).promoteEarly},
}

// draw returns a step that fits production.
func (l *life) draw() step {
	fitting := steps
	if l.production().isThree() {
		fitting = slices.Concat(steps, stepsOfThree)
	}
	var all []step
	for _, s := range fitting {
		all = append(all, slices.Repeat([]step{s}, s.weight)...)
	}
	return pick(l, all...)
}

// settle waits until production must have stored all its writes.
func (l *life) settle() { l.production().awaitStored() }

func (c *cluster) awaitStored() {
	l := c.life
	for begun := time.Now(); l.look().restorable(c) < c.last().index; l.pass(l.interval) {
		if time.Since(begun) > 2*time.Minute {
			l.t.Fatalf("%s does not store its log, although the location is up:\n%s", c.name, l.look())
		}
	}
}

// saveByHand often restores the writes after the snapshot at once, before a scheduled one takes its place as the base.
func (l *life) saveByHand() {
	c := l.production()
	format := pick(l, archive.FormatNative, archive.FormatNative, archive.FormatEtcd)
	if !l.look().hasSnapshot(c) {
		format = archive.FormatNative // etcd's has no descent, so nothing would show which store the cluster continues
	}
	c.save(format)
	if l.oneIn(2) {
		c.work(5 * time.Second)
		l.settle()
		v := l.look()
		if q := v.askLatest(); v.ask(q) {
			v.build(q)
		}
	}
}

// changeLeader may leave the old leader no way to store its last entries. An only member gets a shipper and a schedule
// that know nothing, as those of a new leader.
func (l *life) changeLeader() {
	c := l.production()
	c.request()
	c.connect(l.oneIn(2))
	if c.isThree() {
		c.handOver()
	} else {
		c.stopBackups()
	}
	l.pass(l.upTo(3 * time.Second))
	c.request()
	c.connect(true)
	c.storeBackups(0)
}

// outage may end with the loss of the cluster, whose last writes are then in no backup.
func (l *life) outage() {
	c := l.production()
	c.connect(false)
	c.work(l.upTo(70 * time.Second))
	if l.oneIn(4) {
		l.disaster()
		return
	}
	if l.oneIn(3) {
		c.stopBackups()
		c.storeBackups(0)
	}
	c.connect(true)
	l.settle()
}

// wrongClock lies between stored writes with right times. No backup shows a wrong clock that nothing contradicts.
func (l *life) wrongClock() {
	c := l.production()
	c.put(0)
	l.settle()
	c.skew()
	if l.oneIn(2) { // it is the clock of a new leader
		l.changeLeader()
	}
	l.workAndSetClock()
}

func (c *cluster) skew() {
	offset := pick[time.Duration](c.life, -1, 1) * (2*time.Hour + c.upTo(48*time.Hour))
	c.skews[offset > 0] = true
	c.say("the clocks of %s are off by %s", c.name, offset)
	c.setClocks(offset)
}

func (c *cluster) setClocks(offset time.Duration) {
	for _, m := range c.members {
		m.clock.offset.Store(int64(offset))
	}
}

func (l *life) workAndSetClock() {
	c := l.production()
	c.work(l.upTo(25 * time.Second))
	l.pass(l.upTo(2 * l.interval))
	if l.oneIn(2) {
		l.keepImage()
	}
	c.setClocks(0)
	l.say("the clock is right")
	if l.oneIn(2) {
		l.changeLeader()
	}
	c.put(0)
	l.settle()
}

// disaster loses production, and goes on with a restore of any moment.
func (l *life) disaster() {
	l.lose()
	l.replace()
}

func (l *life) replace() {
	v := l.look()
	q := v.drawPlanned()
	l.succeed(l.restore(v, q, l.nextMachines()))
	if len(l.line) > 2 && q.cluster != l.line[0] {
		l.count("restore of a restore")
	}
}

// lose stops production for good, and returns what is left of it.
func (l *life) lose() *remnant {
	c := l.production()
	c.halt(!l.oneIn(3))
	l.keepOlder()
	r := &remnant{"old directory", c, c.members, len(l.line)}
	l.remnants = append(l.remnants, r)
	// A manifest has whole seconds, so a successor within one would seem to have run beside it.
	l.pass(time.Second + l.upTo(pick(l, time.Second, 20*time.Second, 2*time.Minute)))
	return r
}

// keepOlder lets the older disks of production come back, when that is given up.
func (l *life) keepOlder() {
	if c := l.production(); c.older != nil {
		l.remnants = append(l.remnants, c.older)
		c.older = nil
	}
}

// begin starts a new cluster as production.
func (l *life) begin(c *cluster) {
	members := c.members
	if c.isThree() && l.oneIn(3) {
		members = members[:2]
		l.count("founder that starts late")
	}
	c.startOnly(members)
	if revision := c.last().revision; revision <= l.seen {
		l.t.Fatalf("rule 3: %s continues at revision %d, and clients have seen %d", c.name, revision, l.seen)
	}
	l.line = append(l.line, c)
	if c.isThree() {
		l.count("restored on every node")
	}
}

// takeOver makes a recovered cluster production. It is rule 9: that must settle "latest".
func (l *life) takeOver(c *cluster) {
	l.begin(c)
	c.storeBackups(0)
	c.work(l.upTo(5 * time.Second))
	l.settle()
	v := l.look()
	q := v.askLatest()
	if !v.ask(q) || q.cluster != c {
		l.t.Fatalf("rule 9: latest is not the recovered %s:\n%s", c.name, v)
	}
	v.build(q)
}

// succeed makes a cluster production. It may be lost again before it has stored anything.
func (l *life) succeed(c *cluster) {
	wrong := l.oneIn(5)
	if wrong {
		c.skew()
	}
	l.begin(c)
	if wrong {
		l.count("wrong clock after a restore")
		c.storeBackups(0)
		l.workAndSetClock()
		return
	}
	c.storeBackups(pick(l, 0, 20*time.Second))
	c.work(l.upTo(pick(l, time.Millisecond, 15*time.Second)))
	if l.oneIn(4) {
		pick(l, l.restart, l.returns, l.keepImage)()
	}
	if l.oneIn(5) && l.standby == nil {
		l.judge()
		l.disaster()
	}
}

// unknown returns the last revision of production if the location has no trace of it. Only the operator can tell it.
func (l *life) unknown(v *view) int64 {
	if v.stored(l.production()) == 0 {
		return l.seen
	}
	return 0
}

// restore makes a cluster of a moment, by a restore on each of its machines.
func (l *life) restore(v *view, q *question, machines []*machine) *cluster {
	c := l.newCluster("a restore", state{}, 0, l.emptyMembers(machines)...)
	c.restoreOn(c.members, v, q, false)
	return c
}

// restoreOn restores some founders of a cluster.
func (c *cluster) restoreOn(members []*member, v *view, q *question, clone bool) {
	l := c.life
	above := l.unknown(v)
	if old := l.production(); above == 0 && l.oneIn(3) && q.want.revision < old.at(v.stored(old)).revision {
		l.count("stale --above") // the location knows better
		above = q.want.revision
	}
	for _, m := range members {
		r, err := c.restoreMember(m, q, clone, above)
		if named := namedHeight(err); named != 0 && m == members[0] {
			l.count("one --above for three")
			above = named
			r, err = c.restoreMember(m, q, clone, above)
		}
		if err != nil {
			l.t.Fatalf("rule 1: %s is not restored: %v\n%s", q, err, v)
		}
		l.say("%s of %s is %s: entry %d, and continues at %d", m.host, c.name, q, r.Index, r.Continues())
		c.first = v.judgeBuilt(q, r.Built, r.LeftOut).state
		c.begins = r.Continues()
	}
}

// restoreMember runs "keelsonctl snapshot restore" on one node. above is 0 without that flag.
func (c *cluster) restoreMember(m *member, q *question, clone bool, above int64) (*restore.Restored, error) {
	request := restore.Request{
		Builder: restore.Builder{Plan: q.plan}, Dir: m.dir, Clone: clone,
		Cluster: func(*restore.Restored) (datadir.Founding, error) {
			return c.founding(m.machine, machinesOf(c.members)), nil
		},
	}
	if above != 0 {
		request.Seen = func(context.Context, *archive.Manifest) (*restore.Seen, error) {
			return &restore.Seen{Revision: above, Name: "--above"}, nil
		}
	}
	return request.Run(c.ctx)
}

var heightAdvice = regexp.MustCompile(`restore each of them with --above (\d+)`)

// namedHeight returns the number that a refused restore names for all founders, or 0.
func namedHeight(refusal error) int64 {
	if refusal == nil {
		return 0
	}
	found := heightAdvice.FindStringSubmatch(refusal.Error())
	if found == nil {
		return 0
	}
	height, _ := strconv.ParseInt(found[1], 10, 64) // it has only digits
	return height
}

// follower is a standby that runs.
type follower struct {
	dir    datadir.Dir
	cancel context.CancelFunc
	ended  chan error
}

// useStandby starts a standby, or loses production and promotes the standby.
func (l *life) useStandby() {
	if l.standby != nil {
		l.promote()
		return
	}
	ctx, cancel := context.WithCancel(l.ctx)
	s := &follower{datadir.New(l.path("standby"), ""), cancel, make(chan error, 1)}
	f := standby.NewFollower(standby.Options{
		Dir: s.dir, Poll: 5 * time.Second, MaxLag: time.Minute, Clock: l.now,
		Open: func(context.Context) (archive.Place, error) { return l.place, nil },
	})
	go func() { s.ended <- f.Run(ctx) }()
	l.standby = s
	l.pass(time.Second)
}

func (l *life) stopStandby() {
	s := l.standby
	if s == nil {
		return
	}
	l.standby = nil
	s.cancel()
	if err := <-s.ended; !errors.Is(err, context.Canceled) && !errors.Is(err, standby.ErrPromoted) {
		l.t.Errorf("the standby has given up: %v", err)
	}
}

func (l *life) promote() {
	l.lose()
	v := l.look()
	m := l.newMachines(l.nextNetwork(), 1)[0]
	var warnings []string
	p := standby.Promotion{
		Dir: l.standby.dir, Founding: l.founding(m, nil), Place: l.place, Clock: l.now,
		Warn: func(text string) { warnings = append(warnings, text) },
	}
	p.Founding.Above = l.unknown(v)
	result, err := p.Run(l.ctx)
	if err != nil { // it may not have seen the last restore yet
		l.say("the promotion is refused: %v", err)
		l.pass(90 * time.Second)
		result, err = p.Run(l.ctx)
	}
	if err != nil {
		l.t.Fatalf("the standby is not promoted: %v\n%s", err, v)
	}
	l.stopStandby()
	l.say("c%d is promoted: %+v %q", l.made, *result, warnings)
	l.count("promoted")
	l.succeed(l.newCluster("a promotion", v.judgePromoted(p.Dir, result, warnings).state, result.Revision, &member{machine: m, dir: p.Dir}))
}
