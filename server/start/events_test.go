// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"cmp"
	"fmt"
	"slices"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/restore"
	"keelson.io/keelson/datadir"
)

// event changes a world at a node, and says whether it can happen there.
type event struct {
	name string
	// everywhere says that it needs no node.
	everywhere bool
	do         func(x *search, w *world, n uint8) bool
}

var events = []event{
	{name: "write", do: (*search).write},
	{name: "stop", do: func(_ *search, w *world, n uint8) bool { return w.stop(n) }},
	{name: "start", do: func(_ *search, w *world, n uint8) bool { return w.start(n) }},
	{name: "power cut", everywhere: true, do: func(_ *search, w *world, _ uint8) bool { return w.all((*world).stop) }},
	{name: "start all", everywhere: true, do: func(_ *search, w *world, _ uint8) bool { return w.all((*world).start) }},
	{name: "begin or end a partition of", do: (*search).partition},
	{name: "begin or end an outage", everywhere: true, do: func(_ *search, w *world, _ uint8) bool {
		w.outage = !w.outage
		return true
	}},
	{name: "lose the disk of", do: func(_ *search, w *world, n uint8) bool { return w.wipe(n) }},
	{name: "restore --alone", do: func(x *search, w *world, n uint8) bool { return w.made < eventSides && x.restore(w, n, 1<<n, 0) }},
	{name: "restore as one of three", do: func(x *search, w *world, n uint8) bool { return x.restore(w, n, 1<<nodes-1, 0) && w.made <= eventSides }},
	{name: "promote without the location", do: (*search).promote},
	{name: "recover", do: func(x *search, w *world, n uint8) bool { return w.made < eventSides && x.recover(w, n) }},
	{name: "restore by etcdutl", do: (*search).etcdutl},
	{name: "overrule at", do: (*search).overrule},
	{name: "follow JoinOther at", do: following(JoinOther)},
	{name: "follow RestoreOne at", do: following(RestoreOne)},
	{name: "follow RecoverThis at", do: following(RecoverThis)},
	{name: "choose the side of", do: func(x *search, w *world, n uint8) bool { return x.choose(w, w.nodes[n].side) }},
}

func (w *world) all(do func(*world, uint8) bool) (changed bool) {
	for n := range uint8(nodes) {
		changed = do(w, n) || changed
	}
	return changed
}

func (w *world) stop(n uint8) bool {
	me := &w.nodes[n]
	ran := me.running != down
	*me = node{side: me.side, replica: me.replica, seen: me.seen, successors: me.successors, overruled: me.overruled, cut: me.cut}
	return ran
}

func (w *world) start(n uint8) bool {
	if w.nodes[n].running != down {
		return false
	}
	w.nodes[n].running = deciding
	return true
}

func (w *world) wipe(n uint8) bool {
	had := w.nodes[n].side != 0
	w.nodes[n] = node{cut: w.nodes[n].cut}
	return had
}

// rejoin moves the directory of a node away, and starts it.
func (w *world) rejoin(n uint8) bool {
	w.wipe(n)
	return w.start(n)
}

func (*search) write(w *world, n uint8) bool {
	if !w.nodes[n].led {
		return false
	}
	w.nodes[n].index++
	w.nodes[n].revision++
	return true
}

// partition cuts one node off at a time.
func (*search) partition(w *world, n uint8) bool {
	w.nodes[n].cut = !w.nodes[n].cut
	return !w.nodes[(n+1)%nodes].cut && !w.nodes[(n+2)%nodes].cut
}

// newSide gives a node the directory of a new side. Members that were restored alike are of one.
func (w *world) newSide(n uint8, s side, voters set) {
	id := w.made + 1
	if s.cluster == 0 {
		s.cluster = id
	}
	twin := s
	twin.cluster = w.made
	if several := voters != 1<<n; several && w.sides[w.made] == twin {
		id = w.made
	} else {
		w.made = id
		w.sides[id] = s
	}
	w.wipe(n)
	w.nodes[n].side = id
	w.nodes[n].replica = replica{index: s.start, revision: s.base, voters: voters}
}

// accept notes that a command has shown a person the stored writes that it leaves out.
func (w *world) accept() {
	for s := range w.sides {
		w.sides[s].accepted = max(w.sides[s].accepted, w.sides[s].revision)
	}
}

// restore restores the end of a timeline, or for 0 the latest.
func (x *search) restore(w *world, n uint8, voters set, id archive.ID) bool {
	c := x.location(w)
	t, err := c.Latest(id)
	if err != nil || !w.reaches(n) {
		return false
	}
	d := &archive.Descent{Parent: archive.Parent{Timeline: t.ID}}
	c.Succeed(d)
	w.accept()
	s := side{command: x.fault.recorded(d), start: 1}
	if voters != 1<<n {
		s.start = nodes
	}
	s.origin = restored
	s.base = uint8(c.Highest()) + jump
	w.newSide(n, s, voters)
	return true
}

// promote promotes a standby that has followed until the location was lost. With the location, it is a restore.
func (x *search) promote(w *world, n uint8) bool {
	c := x.location(w)
	t, err := c.Latest(0)
	if err != nil || w.reaches(n) || w.made >= eventSides {
		return false
	}
	d := &archive.Descent{Parent: archive.Parent{Timeline: t.ID}, Ends: map[archive.ID]uint64{t.ID: t.End().Index}}
	s := side{command: x.fault.recorded(d), start: 1}
	s.origin = restored
	s.base = uint8(c.Highest()) + jump
	w.sides[t.ID].accepted = max(w.sides[t.ID].accepted, w.sides[t.ID].revision)
	w.newSide(n, s, 1<<n)
	return true
}

// etcdutl restores an old snapshot without a bump.
func (*search) etcdutl(w *world, n uint8) bool {
	if w.made >= eventSides {
		return false
	}
	s := side{start: 1}
	s.origin = byEtcdutl
	s.base = 2
	w.newSide(n, s, 1<<n)
	return true
}

// recover is "keelsonctl recover --lose-stored-writes", for a directory on which that changes something.
func (x *search) recover(w *world, n uint8) bool {
	me := w.nodes[n]
	if me.side == 0 {
		return false
	}
	for _, p := range x.peers(w, n) {
		if p.Serves && p.ClusterID == clusterID(w.sides[me.side].cluster) {
			return false
		}
	}
	m := w.member(n)
	backups := new(catalog.Catalog)
	if w.reaches(n) {
		backups = x.location(w)
	}
	seen := slices.Max(me.seen[:])
	if me.voters == 1<<n && seen == 0 && len(backups.Lacks(m)) == 0 {
		return false
	}
	if w.reaches(n) {
		w.accept()
	}
	s := side{from: me.side, start: me.index + 1}
	s.origin = recovered
	s.cluster = w.sides[me.side].cluster
	s.recoveredNode = n
	s.base = max(me.revision, seen, uint8(backups.Highest())) + jump
	s.command = x.fault.recorded(restore.Recovery(m, backups, uint64(s.start), datadir.Continued{Last: int64(me.revision), Revision: int64(s.base)}))
	w.sides[me.side].accepted = max(w.sides[me.side].accepted, me.revision)
	w.newSide(n, s, 1<<n)
	return true
}

func (x *search) overrule(w *world, n uint8) bool {
	if me := &w.nodes[n]; me.running != waiting || me.side == 0 {
		return false
	}
	d := Decide(x.facts(w, n))
	w.nodes[n].overruled = uint8(d.Other.ID)
	return d.Yields && w.stop(n) && w.start(n)
}

func following(remedy Remedy) func(*search, *world, uint8) bool {
	return func(x *search, w *world, n uint8) bool { return w.made < eventSides && x.follow(w, n, remedy) }
}

// follow does what the text of a remedy says, if a member offers it. The operator reaches all nodes.
func (x *search) follow(w *world, n uint8, remedy Remedy) bool {
	me := &w.nodes[n]
	var d Decision
	switch {
	case me.running == waiting:
		d = Decide(x.facts(w, n))
	case me.running == started && !me.led: // doctor says that the quorum is lost
		d.Remedies = []Remedy{RecoverThis}
	}
	if !slices.Contains(d.Remedies, remedy) {
		return false
	}
	if remedy == JoinOther {
		return w.rejoin(n)
	}
	w.all((*world).stop)
	done := remedy == RecoverThis && x.recover(w, n)
	if remedy == RestoreOne {
		id := d.Other.Timeline
		if heads := x.location(w).Heads(); id == 0 && len(heads) > 1 { // the refusal of "latest" lists them
			id = heads[0].ID
		}
		done = x.restore(w, n, 1<<n, id)
	}
	if !done && w.reaches(n) {
		x.fail("the command of the remedy %d does nothing at %s", remedy, names[n])
	}
	for other := range uint8(nodes) {
		if other != n {
			w.rejoin(other)
		}
	}
	return done && w.start(n)
}

// choose does what the alert says: it stops the other sides, and drops their WAL archives.
func (x *search) choose(w *world, kept uint8) bool {
	c := x.location(w)
	heads := c.Heads()
	if w.outage || len(heads) < 2 || !slices.Contains(heads, c.Timeline(archive.ID(kept))) {
		return false
	}
	for _, t := range heads {
		lost := &w.sides[t.ID]
		if uint8(t.ID) == kept {
			continue
		}
		lost.dropped = true
		lost.accepted = lost.revision
		if !t.Related(c.Timeline(archive.ID(kept))) { // "if it is of another store, also move its snapshots away"
			lost.index = 0
		}
		for n := range uint8(nodes) {
			if w.nodes[n].side == uint8(t.ID) {
				w.stop(n)
			}
		}
	}
	return true
}

// settle lets all that needs no person happen.
func (x *search) settle(w *world) {
	for range 20 {
		before := *w
		for n := range uint8(nodes) {
			x.lead(w, n)
		}
		for n := range uint8(nodes) {
			x.decide(w, n)
		}
		if *w == before {
			return
		}
	}
	x.fail("the members never come to rest")
}

// decide is one round of a member that has not started.
func (x *search) decide(w *world, n uint8) {
	me := &w.nodes[n]
	switch {
	case me.running == down:
	case me.running == started:
		if x.isRefused(w, n) {
			x.refuse(w, n)
		}
	case me.side == 0:
		x.join(w, n)
	default:
		f := x.facts(w, n)
		d := x.fault.decided(Decide(f))
		x.judgeDecision(w, n, f, d)
		me.waitsFor = uint8(d.WaitsFor)
		me.yields = d.Yields
		me.behind = d.Behind
		switch {
		case d.Do == Open:
			me.running = started
		case !d.Brief:
			me.running = waiting
		}
		me.forget()
		for _, other := range d.Seen {
			me.seen[sideOf(other.ID)] = uint8(other.Revision)
			if other.Succeeds {
				me.successors.add(sideOf(other.ID))
			}
		}
	}
}

// refuse ends a member that a peer refuses, unless it goes on. It knows the location as it is, because a supervisor
// would restart it.
func (x *search) refuse(w *world, n uint8) {
	switch x.facts(w, n).afterRefusal() {
	case Leave:
		x.fail("rule 2: %s stops for good, and no quorum has removed it", names[n])
	case Wait:
		w.stop(n)
		x.judgeStop(w, n)
	}
}

func (n *node) forget() {
	n.seen = [maxSides]uint8{}
	n.successors = 0
}

// isRefused says whether a recovered peer refuses the messages of a node.
func (x *search) isRefused(w *world, n uint8) bool {
	for other := range uint8(nodes) {
		p := &w.nodes[other]
		refuses := p.running == started && w.connected(n, other) && w.sides[p.side].origin == recovered && w.nodes[n].voters.has(other)
		if refuses && slices.Contains(w.process(other).Removed, w.memberID(w.nodes[n].side, n)) {
			return true
		}
	}
	return false
}

// join makes an empty node a member of a cluster that it reaches.
func (x *search) join(w *world, n uint8) {
	me := &w.nodes[n]
	me.running = waiting
	for other := range uint8(nodes) {
		if leader := &w.nodes[other]; leader.led && w.connected(n, other) {
			leader.index++
			leader.voters.add(n)
			me.side = leader.side
			me.replica = leader.replica
			me.running = started
			return
		}
	}
}

// lead is raft, and the work of a leader, for the members that a node reaches.
func (x *search) lead(w *world, n uint8) {
	me := &w.nodes[n]
	if me.running != started {
		return
	}
	var group set
	newest := me.replica
	hasLeader := false
	for other := range uint8(nodes) {
		if p := &w.nodes[other]; p.side == me.side && p.running == started && w.connected(n, other) {
			group.add(other)
			hasLeader = hasLeader || p.led
			if p.index > newest.index {
				newest = p.replica
			}
		}
	}
	quorum := 2*count(group&newest.voters) > count(newest.voters)
	if quorum {
		if !hasLeader {
			newest.index++
		}
		w.sides[me.side].served = true
		w.sides[me.side].ledAfter = 1<<(w.made+1) - 1
		x.record(w, n, &newest)
	}
	for other := range uint8(nodes) {
		if p := &w.nodes[other]; group.has(other) {
			if p.led = quorum; quorum {
				p.replica = newest
				p.behind = false
				p.forget()
			}
		}
	}
}

func count(s set) (n int) {
	for ; s != 0; s &= s - 1 {
		n++
	}
	return n
}

// record makes a leader record its successors, and archive its WAL.
func (x *search) record(w *world, n uint8, r *replica) {
	id := w.nodes[n].side
	s := &w.sides[id]
	beside := func(other uint8) {
		if !x.fault.noRecord {
			r.beside.add(other)
			r.index++
		}
	}
	if peers := x.peers(w, n); slices.ContainsFunc(peers, func(p Process) bool { return sideOf(cmp.Or(p.Recovery, p.ClusterID)) != id }) {
		me := w.process(n)
		m := w.member(n)
		m.Unserved = false
		for _, other := range me.blockingClusters(peers, m) {
			if !r.beside.has(sideOf(other.ID)) {
				beside(sideOf(other.ID))
			}
		}
	}
	if !w.reaches(n) {
		return
	}
	if s.index == 0 {
		x.beginTimeline(w, n, r)
	}
	s.index = r.index
	s.revision = r.revision
	s.dropped = false
	c := x.location(w)
	heads := c.Heads()
	for _, t := range heads {
		unrecorded := t.End().Revision > int64(r.revision) && !r.beside.has(uint8(t.ID))
		if unrecorded || !slices.Contains(heads, c.Timeline(archive.ID(id))) {
			beside(uint8(t.ID))
		}
	}
	s.index = r.index
}

func (x *search) beginTimeline(w *world, n uint8, r *replica) {
	id := w.nodes[n].side
	s := &w.sides[id]
	c := x.location(w)
	d := s.command.descent(id, &s.stored)
	overruled := archive.ID(w.nodes[n].overruled)
	if given := &w.sides[sideOf(overruled)]; overruled != 0 {
		given.accepted = max(given.accepted, given.revision)
	}
	c.Begin(d, catalog.Overruled{overruled.String()})
	r.index = r.index + 1
	r.named = true
	s.begun = recordOf(d)
	s.first = r.index
	s.order = uint8(len(c.Timelines))
}

func (w *world) String() string {
	text := fmt.Sprintf("outage %t\n", w.outage)
	for n, me := range w.nodes {
		text += fmt.Sprintf("%s: %+v\n", names[n], me)
	}
	for s := range w.made {
		text += fmt.Sprintf("side %d: %+v\n", s+1, w.sides[s+1])
	}
	return text
}
