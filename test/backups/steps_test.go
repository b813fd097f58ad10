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

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/backup/standby"
	"keelson.io/keelson/datadir"
)

type step struct {
	name   string
	weight int
	run    func(*scenario)
}

var steps = []step{
	{"work", 13, func(sc *scenario) { sc.production().work(sc.upTo(40 * time.Second)) }},
	{"idle", 6, func(sc *scenario) { sc.pass(sc.upTo(100 * time.Second)) }},
	{"save", 4, (*scenario).saveByHand},
	{"change of leader", 6, (*scenario).changeLeader},
	{"outage", 4, (*scenario).outage},
	{"wrong clock", 3, (*scenario).wrongClock},
	{"trial", 4, (*scenario).tryRestore},
	{"disaster", 2, (*scenario).disaster},
	{"clone", 1, (*scenario).runClone},
	{"late copy", 3, (*scenario).lateCopy},
	{"fork", 2, (*scenario).fork},
	{"standby", 4, (*scenario).useStandby},
	{"restart", 4, (*scenario).restart},
	{"return", 4, (*scenario).returns},
	{"unnoticed return", 2, (*scenario).returnsUnnoticed},
	{"long absence", 2, (*scenario).longAbsence},
	{"reverted disk", 3, func(sc *scenario) { sc.revert() }},
	{"lost disk", 3, (*scenario).loseDisk},
	{"two restores", 2, (*scenario).restoreTwice},
	{"early promotion", 1, (*scenario).promoteEarly},
}

// draw returns a step that fits production.
func (sc *scenario) draw() step {
	fitting := steps
	if sc.production().isThree() {
		fitting = slices.Concat(steps, stepsOfThree)
	}
	var all []step
	for _, s := range fitting {
		all = append(all, slices.Repeat([]step{s}, s.weight)...)
	}
	return pick(sc, all...)
}

// settle waits until production must have stored all its writes.
func (sc *scenario) settle() { sc.production().awaitStored() }

func (c *cluster) awaitStored() {
	sc := c.scenario
	for begun := time.Now(); sc.look().restorable(c) < c.last().index; sc.pass(sc.interval) {
		if time.Since(begun) > 2*time.Minute {
			sc.t.Fatalf("%s does not store its log, although the location is up:\n%s", c.name, sc.look())
		}
	}
}

// saveByHand often restores the writes after the snapshot at once, before a scheduled one takes its place as the base.
func (sc *scenario) saveByHand() {
	c := sc.production()
	format := pick(sc, archive.FormatNative, archive.FormatNative, archive.FormatEtcd)
	if !sc.look().hasSnapshot(c) {
		format = archive.FormatNative // etcd's has no descent, so nothing would show which store the cluster continues
	}
	c.save(format)
	if sc.oneIn(2) {
		c.work(5 * time.Second)
		sc.settle()
		v := sc.look()
		if q := v.latestTarget(); v.planTarget(q) {
			v.build(q)
		}
	}
}

// changeLeader may leave the old leader no way to store its last entries. An only member gets a shipper and a schedule
// that know nothing, as those of a new leader.
func (sc *scenario) changeLeader() {
	c := sc.production()
	c.request()
	c.connect(sc.oneIn(2))
	if c.isThree() {
		c.handOver()
	} else {
		c.stopBackups()
	}
	sc.pass(sc.upTo(3 * time.Second))
	c.request()
	c.connect(true)
	c.storeBackups(0)
}

// outage may end with the loss of the cluster, whose last writes are then in no backup.
func (sc *scenario) outage() {
	c := sc.production()
	c.connect(false)
	c.work(sc.upTo(70 * time.Second))
	if sc.oneIn(4) {
		sc.disaster()
		return
	}
	if sc.oneIn(3) {
		c.stopBackups()
		c.storeBackups(0)
	}
	c.connect(true)
	sc.settle()
}

// wrongClock lies between stored writes with right times. No backup shows a wrong clock that nothing contradicts.
func (sc *scenario) wrongClock() {
	c := sc.production()
	c.put(0)
	sc.settle()
	c.skew()
	if sc.oneIn(2) { // it is the clock of a new leader
		sc.changeLeader()
	}
	sc.workAndSetClock()
}

func (c *cluster) skew() {
	offset := pick[time.Duration](c.scenario, -1, 1) * (2*time.Hour + c.upTo(48*time.Hour))
	c.skews[offset > 0] = true
	c.say("the clocks of %s are off by %s", c.name, offset)
	c.setClocks(offset)
}

func (c *cluster) setClocks(offset time.Duration) {
	for _, m := range c.members {
		m.clock.offset.Store(int64(offset))
	}
}

func (sc *scenario) workAndSetClock() {
	c := sc.production()
	c.work(sc.upTo(25 * time.Second))
	sc.pass(sc.upTo(2 * sc.interval))
	if sc.oneIn(2) {
		sc.keepImage()
	}
	c.setClocks(0)
	sc.say("the clock is right")
	if sc.oneIn(2) {
		sc.changeLeader()
	}
	c.put(0)
	sc.settle()
}

// disaster loses production, and goes on with a restore of any moment.
func (sc *scenario) disaster() {
	sc.lose()
	sc.replace()
}

func (sc *scenario) replace() {
	v := sc.look()
	q := v.drawPlanned()
	sc.succeed(sc.restore(v, q, sc.nextMachines()))
	if len(sc.productions) > 2 && q.cluster != sc.productions[0] {
		sc.count("restore of a restore")
	}
}

// lose stops production for good, and returns what is left of it.
func (sc *scenario) lose() *oldDirs {
	c := sc.production()
	c.halt(!sc.oneIn(3))
	sc.keepOlder()
	r := &oldDirs{"old directory", c, c.members, len(sc.productions)}
	sc.leftBehind = append(sc.leftBehind, r)
	// A manifest has whole seconds, so a successor within one would seem to have run beside it.
	sc.pass(time.Second + sc.upTo(pick(sc, time.Second, 20*time.Second, 2*time.Minute)))
	return r
}

// keepOlder lets the older disks of production come back, when that is given up.
func (sc *scenario) keepOlder() {
	if c := sc.production(); c.older != nil {
		sc.leftBehind = append(sc.leftBehind, c.older)
		c.older = nil
	}
}

// begin starts a new cluster as production.
func (sc *scenario) begin(c *cluster) {
	members := c.members
	if c.isThree() && sc.oneIn(3) {
		members = members[:2]
		sc.count("founder that starts late")
	}
	c.startOnly(members)
	if revision := c.last().revision; revision <= sc.seen {
		sc.t.Fatalf("rule 3: %s continues at revision %d, and clients have seen %d", c.name, revision, sc.seen)
	}
	sc.productions = append(sc.productions, c)
	if c.isThree() {
		sc.count("restored on every node")
	}
}

// takeOver makes a recovered cluster production. It is rule 9: that must settle "latest".
func (sc *scenario) takeOver(c *cluster) {
	sc.begin(c)
	c.storeBackups(0)
	c.work(sc.upTo(5 * time.Second))
	sc.settle()
	v := sc.look()
	q := v.latestTarget()
	if !v.planTarget(q) || q.cluster != c {
		sc.t.Fatalf("rule 9: latest is not the recovered %s:\n%s", c.name, v)
	}
	v.build(q)
}

// succeed makes a cluster production. It may be lost again before it has stored anything.
func (sc *scenario) succeed(c *cluster) {
	wrong := sc.oneIn(5)
	if wrong {
		c.skew()
	}
	sc.begin(c)
	if wrong {
		sc.count("wrong clock after a restore")
		c.storeBackups(0)
		sc.workAndSetClock()
		return
	}
	c.storeBackups(pick(sc, 0, 20*time.Second))
	c.work(sc.upTo(pick(sc, time.Millisecond, 15*time.Second)))
	if sc.oneIn(4) {
		pick(sc, sc.restart, sc.returns, sc.keepImage)()
	}
	if sc.oneIn(5) && sc.standby == nil {
		sc.verify()
		sc.disaster()
	}
}

// unknown returns the last revision of production if the location has no trace of it. Only the operator can tell it.
func (sc *scenario) unknown(v *view) int64 {
	if v.stored(sc.production()) == 0 {
		return sc.seen
	}
	return 0
}

// restore makes a cluster of a moment, by a restore on each of its machines.
func (sc *scenario) restore(v *view, q *target, machines []*machine) *cluster {
	c := sc.newCluster("a restore", state{}, 0, sc.emptyMembers(machines)...)
	c.restoreOn(c.members, v, q, false)
	return c
}

// restoreOn restores some initial members of a cluster.
func (c *cluster) restoreOn(members []*member, v *view, q *target, clone bool) {
	sc := c.scenario
	above := sc.unknown(v)
	if old := sc.production(); above == 0 && sc.oneIn(3) && q.want.revision < old.at(v.stored(old)).revision {
		sc.count("stale --above") // the location knows better
		above = q.want.revision
	}
	for _, m := range members {
		r, err := c.restoreMember(m, q, clone, above)
		if named := advisedAbove(err); named != 0 && m == members[0] {
			sc.count("one --above for three")
			above = named
			r, err = c.restoreMember(m, q, clone, above)
		}
		if err != nil {
			sc.t.Fatalf("rule 1: %s is not restored: %v\n%s", q, err, v)
		}
		sc.say("%s of %s is %s: entry %d, and continues at %d", m.host, c.name, q, r.Index, r.Continues())
		c.first = v.verifyBuilt(q, r.Built, r.LeftOut).state
		c.begins = r.Continues()
	}
}

// restoreMember runs "keelsonctl snapshot restore" on one node. above is 0 without that flag.
func (c *cluster) restoreMember(m *member, q *target, clone bool, above int64) (*restore.Restored, error) {
	request := restore.Request{
		Builder: restore.Builder{Plan: q.plan}, Dir: m.dir, Clone: clone,
		Cluster: func(*restore.Restored) (datadir.Founding, error) {
			return c.initialCluster(m.machine, machinesOf(c.members)), nil
		},
	}
	if above != 0 {
		request.Seen = func(context.Context, *archive.Manifest) (*restore.Seen, error) {
			return &restore.Seen{Revision: above, Name: "--above"}, nil
		}
	}
	return request.Run(c.ctx)
}

var aboveAdvice = regexp.MustCompile(`restore each of them with --above (\d+)`)

// advisedAbove returns the number that a refused restore names for all initial members, or 0.
func advisedAbove(refusal error) int64 {
	if refusal == nil {
		return 0
	}
	found := aboveAdvice.FindStringSubmatch(refusal.Error())
	if found == nil {
		return 0
	}
	revision, _ := strconv.ParseInt(found[1], 10, 64) // it has only digits
	return revision
}

// follower is a standby that runs.
type follower struct {
	dir    datadir.Dir
	cancel context.CancelFunc
	ended  chan error
}

// useStandby starts a standby, or loses production and promotes the standby.
func (sc *scenario) useStandby() {
	if sc.standby != nil {
		sc.promote()
		return
	}
	ctx, cancel := context.WithCancel(sc.ctx)
	s := &follower{datadir.New(sc.path("standby"), ""), cancel, make(chan error, 1)}
	f := standby.NewFollower(standby.Options{
		Dir: s.dir, Poll: 5 * time.Second, MaxLag: time.Minute, Clock: sc.now,
		Open: func(context.Context) (archive.Place, error) { return sc.place, nil },
	})
	go func() { s.ended <- f.Run(ctx) }()
	sc.standby = s
	sc.pass(time.Second)
}

func (sc *scenario) stopStandby() {
	s := sc.standby
	if s == nil {
		return
	}
	sc.standby = nil
	s.cancel()
	if err := <-s.ended; !errors.Is(err, context.Canceled) && !errors.Is(err, standby.ErrPromoted) {
		sc.t.Errorf("the standby has given up: %v", err)
	}
}

func (sc *scenario) promote() {
	sc.lose()
	v := sc.look()
	m := sc.newMachines(sc.nextNetwork(), 1)[0]
	var warnings []string
	p := standby.Promotion{
		Dir: sc.standby.dir, Founding: sc.initialCluster(m, nil), Place: sc.place, Clock: sc.now,
		Warn: func(text string) { warnings = append(warnings, text) },
	}
	p.Founding.Above = sc.unknown(v)
	result, err := p.Run(sc.ctx)
	if err != nil { // it may not have seen the last restore yet
		sc.say("the promotion is refused: %v", err)
		sc.pass(90 * time.Second)
		result, err = p.Run(sc.ctx)
	}
	if err != nil {
		sc.t.Fatalf("the standby is not promoted: %v\n%s", err, v)
	}
	sc.stopStandby()
	sc.say("c%d is promoted: %+v %q", sc.made, *result, warnings)
	sc.count("promoted")
	sc.succeed(sc.newCluster("a promotion", v.verifyPromoted(p.Dir, result, warnings).state, result.Revision, &member{machine: m, dir: p.Dir}))
}
