// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"errors"
	"fmt"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/server/bootstrap"
)

// This file has the states of TestSearch, and turns one into the Facts of a member. Decide, the catalog and the records
// of the commands are the product's. Raft, the shipper and --auto-join are modelled (events_test.go).

const (
	nodes = 3
	// eventSides bounds the sides that events can make. The sides count from 1.
	eventSides = 4
	// maxSides also has room for those that remedies make.
	maxSides = 8
	// jump stands for datadir.Jump: no sequence has as many writes.
	jump = 20
)

// set has small numbers: nodes or sides.
type set uint8

func (s set) has(i uint8) bool { return s&(1<<i) != 0 }
func (s *set) add(i uint8)     { *s |= 1 << i }

// origin says what has made a side.
type origin uint8

const (
	bootstrapped origin = iota + 1
	restored
	recovered
	byEtcdutl
)

var causeOf = [...]archive.Cause{bootstrapped: archive.Founded, restored: archive.Restored, recovered: archive.Recovered, byEtcdutl: archive.Founded}

// record is an archive.Descent. A side's number is also the id of its timeline.
type record struct {
	ends         [maxSides]uint8
	noted, known set
	parent, root uint8
}

// stored is what the location has of a side.
type stored struct {
	begun                        record
	cluster                      uint8
	origin                       origin
	first, base, index, revision uint8 // of its snapshot, and of its last file; index is 0 before it has a timeline
	order                        uint8
	dropped                      bool
	recoveredNode                uint8 // the node of a recovery
}

// side is a cluster between two steps of a person.
type side struct {
	stored
	command record
	// from is the side of a recovered directory, and start the entry at which a new directory ends.
	from, start uint8

	// The rest is the truth, which no member knows. ledAfter has the sides that were made before this one last had a
	// leader. A person has been shown, or has kept, its writes up to the revision accepted.
	served   bool
	ledAfter set
	accepted uint8
}

// replica is what the members of a side agree on.
type replica struct {
	index, revision uint8
	voters, beside  set
	named           bool // it has the entry that begins the timeline
}

// running is how far the process of a node has come.
type running uint8

const (
	down running = iota
	deciding
	waiting
	started
)

var phaseOf = [...]Phase{deciding: Deciding, waiting: Waiting, started: Started}

type node struct {
	side uint8 // 0: it has no data
	replica
	// seen has the revision of each side in Data.Seen, and successors those that succeed.
	seen       [maxSides]uint8
	successors set
	// overruled is the value of --overrule-successor, or 0.
	overruled uint8
	waitsFor  uint8

	running             running
	cut                 bool // from its peers and the location
	led, yields, behind bool
}

type world struct {
	nodes  [nodes]node
	sides  [maxSides]side
	made   uint8 // the last side
	outage bool
}

func (w *world) connected(a, b uint8) bool {
	if a == b {
		return true
	}
	return !w.nodes[a].cut && !w.nodes[b].cut
}

func (w *world) reaches(n uint8) bool { return !w.outage && !w.nodes[n].cut }

// The ids of the product.
func clusterID(s uint8) archive.ID  { return 0x40 + archive.ID(s) }
func recoveryID(s uint8) archive.ID { return 0x80 + archive.ID(s) }
func sideOf(id archive.ID) uint8    { return uint8(id & 0xf) }

// memberID returns the id of a node in a side. A recovered member keeps the one that it had.
func (w *world) memberID(s, n uint8) archive.ID {
	if w.sides[s].origin == recovered && w.sides[s].recoveredNode == n {
		return w.memberID(w.sides[s].from, n)
	}
	return 0x100*archive.ID(n+1) + archive.ID(s)
}

var names = [nodes]string{"a", "b", "c"}

func (r *record) descent(s uint8, of *stored) *archive.Descent {
	d := &archive.Descent{
		Cause: causeOf[of.origin], ClusterID: clusterID(of.cluster), Revision: int64(of.base),
		Parent: archive.Parent{Timeline: archive.ID(r.parent)}, Root: archive.ID(r.root), Ends: r.endsByID(),
	}
	if of.origin == recovered {
		d.Recovery = recoveryID(s)
		d.Index = 1
	}
	for t := range uint8(maxSides) {
		if r.known.has(t) {
			d.Known = append(d.Known, archive.ID(t))
		}
	}
	return d
}

// endsByID returns archive.Descent.Ends.
func (r *record) endsByID() map[archive.ID]uint64 {
	if r.noted == 0 {
		return nil
	}
	ends := map[archive.ID]uint64{}
	for t := range uint8(maxSides) {
		if r.noted.has(t) {
			ends[archive.ID(t)] = uint64(r.ends[t])
		}
	}
	return ends
}

func recordOf(d *archive.Descent) record {
	r := record{parent: uint8(d.Parent.Timeline), root: uint8(d.Root)}
	for _, t := range d.Known {
		r.known.add(uint8(t))
	}
	for t, end := range d.Ends {
		r.noted.add(uint8(t))
		r.ends[t] = uint8(end)
	}
	return r
}

// location returns the catalog of the backups. All timelines end at one time, so no clock can tell them apart.
func (x *search) location(w *world) *catalog.Catalog {
	var key [maxSides]stored
	for s := range key {
		if w.sides[s].index != 0 {
			key[s] = w.sides[s].stored
		}
	}
	if c := x.catalogs[key]; c != nil {
		return c
	}
	var contents walarchive.Contents
	for s := range w.made + 1 {
		of := &key[s]
		id := archive.ID(s)
		if of.index == 0 {
			continue
		}
		m := &archive.Manifest{Name: fmt.Sprint(s), Timeline: id}
		m.Time = atMinute(int(of.order))
		m.ClusterID = clusterID(of.cluster)
		m.Descent = of.begun.descent(s, of)
		m.RaftIndex = uint64(of.first)
		m.Revision = int64(of.base)
		m.Resources = []archive.Resource{{Objects: 1}}
		for n := range uint8(nodes) {
			m.Members = append(m.Members, archive.Member{ID: w.memberID(s, n), Name: names[n]})
		}
		contents.Snapshots = append(contents.Snapshots, m)
		if !of.dropped {
			contents.Files = append(contents.Files, walarchive.File{
				Before: walarchive.Begin(id, 0), After: walarchive.Position{Timeline: id, Origin: 1, Index: uint64(of.index)},
				Revision: int64(of.revision), Time: atMinute(30),
			})
		}
	}
	if len(x.catalogs) > 20_000 {
		clear(x.catalogs)
	}
	x.catalogs[key] = catalog.Of(contents, atMinute(60))
	return x.catalogs[key]
}

// member returns what the directory of a node says.
func (w *world) member(n uint8) *catalog.Member {
	me := &w.nodes[n]
	s := &w.sides[me.side]
	m := &catalog.Member{
		ClusterID: clusterID(s.cluster), ID: w.memberID(me.side, n), Index: uint64(me.index), Applied: uint64(me.index),
		Revision: int64(me.revision), Unserved: me.index == s.start,
	}
	switch {
	case me.named:
		m.Timeline = archive.ID(me.side)
		m.Descent = s.begun.descent(me.side, &s.stored)
		m.Descent.Timeline = m.Timeline
	case s.origin != byEtcdutl:
		m.Descent = s.command.descent(me.side, &s.stored)
	}
	return m
}

// process returns what a node with data tells its peers.
func (w *world) process(n uint8) Process {
	me := &w.nodes[n]
	s := &w.sides[me.side]
	p := Process{
		Name: names[n], listedAs: names[n], url: names[n], Phase: phaseOf[me.running], ClusterID: clusterID(s.cluster), MemberID: w.memberID(me.side, n),
		Members: map[archive.ID]string{}, Unserved: me.index == s.start, Made: w.sides[s.cluster].origin == restored,
		Revision: int64(me.revision), Written: time.Unix(int64(me.revision), 0), Serves: me.led,
		WaitsFor: archive.ID(me.waitsFor), Yields: me.yields, Behind: me.behind,
	}
	for other := range uint8(nodes) {
		if me.voters.has(other) {
			p.Members[w.memberID(me.side, other)] = names[other]
			p.Voters++
		}
	}
	for other := range w.made + 1 {
		if me.beside.has(other) {
			p.Beside = append(p.Beside, w.name(other))
		}
	}
	p.Recovery = w.recovery(me.side)
	p.Ends = s.command.endsByID()
	if me.named {
		p.Ends = s.begun.endsByID()
	}
	for old := s.from; old != 0; old = w.sides[old].from {
		for other := range uint8(nodes) {
			if id := w.memberID(old, other); id != w.memberID(me.side, s.recoveredNode) {
				p.Removed = append(p.Removed, id)
			}
		}
	}
	return p
}

// name returns the id by which other sides know a successor.
func (w *world) name(s uint8) archive.ID {
	if w.sides[s].origin == recovered {
		return recoveryID(s)
	}
	return clusterID(s)
}

var searchSettings = Settings{
	Cluster: bootstrap.InitialCluster{Name: "a", Members: "a=http://a:1,b=http://b:1,c=http://c:1", AdvertisePeerURLs: []string{"http://a:1"}},
	Dir:     datadir.New("/data", ""), AutoJoin: true, Backups: &archive.Location{Dir: "/backups"}, LogInterval: time.Second,
}

var errDown = errors.New("the location is down")

// peers returns the answers that a node gets.
func (x *search) peers(w *world, n uint8) []Process {
	peers := make([]Process, 0, nodes-1)
	for other := range uint8(nodes) {
		if p := &w.nodes[other]; other != n && p.side != 0 && p.running != down && w.connected(n, other) {
			peers = append(peers, x.fault.told(w.process(other)))
		}
	}
	return peers
}

// facts returns what a node knows at its start.
func (x *search) facts(w *world, n uint8) *Facts {
	me := &w.nodes[n]
	f := &Facts{Settings: &searchSettings, Location: Location{Err: errDown}}
	if w.reaches(n) {
		f.Location = Location{Catalog: x.location(w)}
	}
	if me.side == 0 {
		return f
	}
	if me.overruled != 0 {
		overruling := searchSettings
		overruling.Overruled = []string{archive.ID(me.overruled).String()}
		f.Settings = &overruling
	}
	f.Data = &Data{Process: w.process(n), Stored: w.member(n)}
	f.Peers = x.peers(w, n)
	for s, revision := range me.seen {
		if revision != 0 {
			f.Data.Seen = append(f.Data.Seen, catalog.Side{ID: w.name(uint8(s)), Members: names[:], Revision: int64(revision), Succeeds: me.successors.has(uint8(s))})
		}
	}
	return f
}

func (w *world) recovery(s uint8) archive.ID {
	if w.sides[s].origin != recovered {
		return 0
	}
	return recoveryID(s)
}
