// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/internal/backup/restore"
	"keelson.io/keelson/internal/backup/standby"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/archive/timeline"
	"keelson.io/keelson/sqlstore/wire"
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
	{"disaster", 3, (*life).disaster},
	{"clone", 1, func(l *life) { l.runBeside(true) }},
	{"copy", 2, func(l *life) { l.runBeside(false) }},
	{"fork", 2, (*life).fork},
	{"standby", 4, (*life).useStandby},
	{"restart", 4, (*life).restart},
	{"return", 2, (*life).returns},
	{"long absence", 1, (*life).longAbsence},
	{"reverted disk", 3, (*life).revert},
	{"lost disk", 1, (*life).loseDisk},
	{"two restores", 2, (*life).restoreTwice},
	{"early promotion", 1, (*life).promoteEarly},
}

func (l *life) draw() step {
	var all []step
	for _, s := range steps {
		all = append(all, slices.Repeat([]step{s}, s.weight)...)
	}
	return pick(l, all...)
}

// work sends requests for a while. The last ones are not stored yet when it returns.
func (c *cluster) work(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		c.pass(c.upTo(4 * time.Second))
		for range 1 + c.random.IntN(3) {
			c.request()
		}
	}
	c.put(0)
}

var folders = []string{
	"/registry/pods/default/", "/registry/pods/kube-system/", "/registry/secrets/default/", "/registry/minions/",
	"/registry/events/default/",
}

func (c *cluster) put(lease int64) {
	key, value := fmt.Sprint(pick(c.life, folders...), "o", c.random.IntN(4)), fmt.Sprint(c.name, "-", len(c.ledger))
	c.count("put")
	c.propose(wire.KindPut, &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}, func(r *record) { r.put(key, value, lease) })
}

// request sends one request of any kind.
func (c *cluster) request() {
	leases := slices.Sorted(maps.Keys(c.last().leases))
	switch n := c.random.IntN(20); {
	case n < 2:
		c.count("delete")
		prefix := pick(c.life, folders...) + pick(c.life, "o", "o0", "o1", "o2", "o3")
		c.propose(wire.KindDeleteRange, &pb.DeleteRangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "~")}, func(r *record) {
			r.remove(func(key string, _ version) bool { return strings.HasPrefix(key, prefix) })
		})
	case n < 5:
		c.count("grant")
		id, ttl := 1+c.random.Int64N(1<<60), pick[int64](c.life, 5, 5, 3600)
		c.propose(wire.KindLeaseGrant, &pb.LeaseGrantRequest{ID: id, TTL: ttl}, func(r *record) { r.leases[id] = max(ttl, minTTL) })
	case n < 8 && len(leases) > 0:
		c.count("attach")
		c.put(pick(c.life, leases...))
	case n < 10 && len(leases) > 0:
		c.count("revoke")
		id := pick(c.life, leases...)
		c.propose(wire.KindLeaseRevoke, &pb.LeaseRevokeRequest{ID: id}, func(r *record) {
			delete(r.leases, id)
			r.remove(func(_ string, v version) bool { return v.lease == id })
		})
	case n == 10 && c.last().revision-3 > max(c.store.CompactRevision(), 0):
		c.count("compact")
		c.propose(wire.KindCompaction, &pb.CompactionRequest{Revision: c.last().revision - c.random.Int64N(4)}, func(*record) {})
	default:
		c.put(0)
	}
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

func (l *life) changeLeader() {
	c := l.production()
	c.request()
	c.connect(l.oneIn(2))
	c.stopLeader()
	l.pass(l.upTo(3 * time.Second))
	c.request()
	c.connect(true)
	c.lead(0)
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
		c.stopLeader()
		c.lead(0)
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
	c.say("the clock of %s is off by %s", c.name, offset)
	c.clock.offset.Store(int64(offset))
}

func (l *life) workAndSetClock() {
	c := l.production()
	c.work(l.upTo(25 * time.Second))
	l.pass(l.upTo(2 * l.interval))
	if l.oneIn(2) {
		l.keepImage()
	}
	c.clock.offset.Store(0)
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
	l.succeed(l.restore(v, q, false, l.nextMachine()))
	if len(l.line) > 2 && q.cluster != l.line[0] {
		l.count("restore of a restore")
	}
}

func (l *life) lose() {
	c := l.production()
	c.halt(!l.oneIn(3))
	if c.older != nil {
		l.remnants = append(l.remnants, c.older)
	}
	l.remnants = append(l.remnants, &remnant{"old directory", c.machine, c.dir, len(l.line), c.last()})
	l.pass(l.upTo(pick(l, time.Second, 20*time.Second, 2*time.Minute)))
}

// succeed makes a cluster production. It may be lost again before it has stored anything.
func (l *life) succeed(c *cluster) {
	wrong := l.oneIn(5)
	if wrong {
		c.skew()
	}
	c.start()
	if revision := c.last().revision; revision <= l.seen {
		l.t.Fatalf("rule 3: %s continues at revision %d, and clients have seen %d", c.name, revision, l.seen)
	}
	l.line = append(l.line, c)
	if wrong {
		l.count("wrong clock after a restore")
		c.lead(0)
		l.workAndSetClock()
		return
	}
	c.lead(pick(l, 0, 20*time.Second))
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

// restore makes a member of a moment.
func (l *life) restore(v *view, q *question, clone bool, m *machine) *cluster {
	request := restore.Request{
		Builder: restore.Builder{Plan: q.plan}, Dir: datadir.New(l.path("member"), ""), Clone: clone,
		Cluster: func(*restore.Restored) (datadir.Founding, error) { return l.founding(m), nil },
	}
	seen := l.unknown(v)
	if c := l.production(); seen == 0 && l.oneIn(3) && q.want.revision < c.at(v.stored(c)).revision {
		l.count("stale --above") // the location knows better
		seen = q.want.revision
	}
	if seen != 0 {
		request.Seen = func(context.Context, *archive.Manifest) (*restore.Seen, error) {
			return &restore.Seen{Revision: seen, Name: "--above"}, nil
		}
	}
	r, err := request.Run(l.ctx)
	if err != nil {
		l.t.Fatalf("rule 1: %s is not restored: %v\n%s", q, err, v)
	}
	l.say("c%d is %s: entry %d, and continues at %d", l.made, q, r.Index, r.Continues())
	return l.newCluster("a restore", m, request.Dir, v.judgeBuilt(q, r.Built, r.LeftOut).state)
}

// runBeside runs a restored cluster with production's location. A clone must stay out, even if the original is idle. A
// plain copy and the original must both store all their writes.
func (l *life) runBeside(clone bool) {
	original := l.production()
	original.put(0)
	l.settle()
	v := l.look()
	c := l.restore(v, v.drawPlanned(), clone, l.nextMachine())
	if !clone && c.sees(original.machine) {
		p := l.boot(c.machine, c.dir)
		if p.starts() {
			l.t.Fatalf("rule 5: %s starts, and sees that %s runs", c.name, original.name)
		}
		original.restart() // the copy that waits must not take its place
		if p.starts() {
			l.t.Fatalf("rule 5: %s starts during a restart of %s", c.name, original.name)
		}
		p.end()
		l.count("copy stopped by a peer")
		return
	}
	c.start()
	c.lead(0)
	for range 5 + l.random.IntN(15) {
		if !clone {
			original.put(0)
		}
		c.request()
		l.pass(l.interval)
	}
	if clone && l.look().stored(c) != 0 {
		l.t.Fatalf("the clone %s has stored backups beside production:\n%s", c.name, l.look())
	}
	if !clone {
		c.awaitStored()
		original.awaitStored()
	}
	l.restart()
	l.count(map[bool]string{true: "restart beside a clone", false: "restart beside a copy"}[clone])
	c.stop(false)
	if !clone {
		l.chooseProduction(c)
	}
}

// fork lets a copy store its log while production can't, or is idle. Then a person stops the copy.
func (l *life) fork() {
	l.stopStandby()
	original := l.production()
	original.put(0)
	l.settle()
	idle := l.oneIn(2)
	original.connect(idle)
	v := l.look()
	c := l.restore(v, v.drawPlanned(), false, l.newMachine(nil))
	c.start()
	c.lead(0)
	c.work(20 * time.Second)
	if !l.oneIn(3) && l.look().shows(c) {
		l.restart()
		l.count(map[bool]string{true: "idle restart after a copy has stored", false: "restart after a copy has stored"}[idle])
	}
	original.connect(true)
	original.work(5 * time.Second)
	l.settle()
	c.stop(false)
	l.chooseProduction(c)
}

// chooseProduction judges the location after a copy has run beside production. Then a person drops the copy's log.
func (l *life) chooseProduction(c *cluster) {
	l.forked, l.overlapped = true, true
	l.judge()
	l.look().judgeRefusal(c, l.production())
	for _, t := range l.look().Timelines {
		if t.Cluster() == c.id {
			_, err := (&timeline.Keeper{Place: l.place, Clock: l.now, Timeline: t.ID}).Drop(l.ctx)
			l.check(err)
		}
	}
	l.forked, c.dropped = false, true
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
	m := l.nextMachine()
	var warnings []string
	p := standby.Promotion{
		Dir: l.standby.dir, Founding: l.founding(m), Place: l.place, Clock: l.now,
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
	l.succeed(l.newCluster("a promotion", m, p.Dir, v.judgePromoted(p.Dir, result, warnings).state))
}
