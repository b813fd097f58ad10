// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"fmt"
	"os"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/datadir"
)

// member is a data directory on a machine.
type member struct {
	*machine
	dir datadir.Dir
	// process is nil while the member is down, and index is then the last entry of its log.
	process *process
	index   uint64
	// hasSeenSuccessor says that it has waited for a peer, and has had no leader since.
	hasSeenSuccessor bool
}

func (m *member) runs() bool { return m.process != nil && m.process.log != nil }

// cluster is one member or three, and the ledger of their clients. A recovery makes a new one with the same ids.
type cluster struct {
	*scenario
	ledger
	name    string
	members []*member
	// cause says what has made it, and first is the store with which it must begin, at the revision begins.
	cause  string
	first  state
	begins int64
	id     archive.ID
	// names are the ids for --overrule-successor, but for the timeline.
	names    []string
	timeline archive.ID // 0 until it has one
	older    *oldDirs   // an image of its disks, or nil
	// dropped says that a person has removed its log, and beganLate that its clock was behind at its first start.
	dropped, beganLate bool
	// storedLate says that it had stored nothing until other clusters had taken its place.
	storedLate bool
}

func (sc *scenario) newCluster(cause string, first state, begins int64, members ...*member) *cluster {
	sc.made++
	return &cluster{scenario: sc, name: fmt.Sprint("c", sc.made-1), members: members, cause: cause, first: first, begins: begins}
}

// emptyMembers returns a member without data for each machine.
func (sc *scenario) emptyMembers(machines []*machine) (members []*member) {
	for _, m := range machines {
		members = append(members, &member{machine: m, dir: datadir.New(sc.path("member"), "")})
	}
	return members
}

func machinesOf(members []*member) (machines []*machine) {
	for _, m := range members {
		machines = append(machines, m.machine)
	}
	return machines
}

func (c *cluster) network() *network { return c.members[0].network }

func (c *cluster) isThree() bool { return len(c.members) == 3 }

func (c *cluster) isQuorum(members []*member) bool { return len(members) > len(c.members)/2 }

// running returns the members whose logs are open, and down the others.
func (c *cluster) running() []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return !m.runs() })
}

func (c *cluster) down() []*member { return slices.DeleteFunc(slices.Clone(c.members), (*member).runs) }

// connected returns the members that run, and are not cut off.
func (c *cluster) connected() []*member {
	return slices.DeleteFunc(c.running(), func(m *member) bool { return m.cut.Load() })
}

// leader returns the member that clients reach, or nil.
func (c *cluster) leader() *member {
	for _, m := range c.connected() {
		if m.process.log.Status().Lead {
			return m
		}
	}
	return nil
}

// bootAll begins the start of some members at one moment. Those without data bootstrap a cluster together.
func (sc *scenario) bootAll(members []*member, overruled ...string) {
	for _, m := range members {
		listed := m.network.machines
		if _, err := os.Stat(m.dir.WAL); err != nil {
			listed = machinesOf(members)
		}
		m.process = sc.boot(m.machine, m.dir, listed, overruled)
	}
}

// starters returns those of some booted members that may open their logs.
func starters(members []*member) []*member {
	return slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return !m.process.starts() })
}

// endAll stops members, however far they have come.
func endAll(members []*member) {
	for _, m := range members {
		if m.runs() {
			var err error
			m.index, _, err = m.process.log.LastEntry()
			m.process.scenario.check(err)
		}
		if m.process != nil {
			m.process.end()
			m.process = nil
		}
	}
}

// start starts the members that are down. They store no backups before storeBackups.
func (c *cluster) start() { c.startOnly(c.down()) }

// startOnly starts members that have no reason to wait, but for other initial members, or for entries that they lack.
func (c *cluster) startOnly(members []*member) {
	end := c.lastIndex()
	bootstrapping := len(c.clusters) == 0
	c.bootAll(members)
	for _, m := range members {
		started := m.process.starts()
		needsPeers := m.index < end || bootstrapping
		waitedInVain := m.process.waited.Load() && !needsPeers
		if !started || waitedInVain {
			c.t.Fatalf("rule 6: %s of %s is kept from starting: %+v\n%s", m.host, c.name, m.process.reason(), c.look())
		}
	}
	c.serve(members)
}

// lastIndex returns the end of the longest log.
func (c *cluster) lastIndex() (index uint64) {
	for _, m := range c.members {
		index = max(index, m.index)
	}
	if m := c.leader(); m != nil {
		index = m.process.log.Status().CommitIndex
	}
	return index
}

// serve opens the logs of members that may start, and returns when they have a leader and the ledger's store.
func (c *cluster) serve(members []*member) {
	if c.ledger == nil {
		first := members[0].process
		c.id = archive.ID(first.id.ClusterID)
		c.ledger = ledger{{state: c.first, revision: c.begins, time: time.Now()}}
		c.clusters = append(c.clusters, c)
		c.beganLate = members[0].clock.offset.Load() < 0
	}
	for _, m := range members {
		told := m.process.Process()
		c.names = append(c.names, told.ClusterID.String(), told.MemberID.String(), told.Recovery.String())
		m.hasSeenSuccessor = false
		m.process.open(c.peersOf(m))
	}
	c.agree()
}

// follow opens the log of a member that may have waited until its own cluster had a leader.
func (c *cluster) follow(m *member) {
	if !m.process.starts() {
		c.t.Fatalf("rule 6: %s of %s waits, and that has a leader: %+v", m.host, c.name, m.process.reason())
	}
	c.serve([]*member{m})
}

// peersOf returns the peer URLs of a member's peers by their ids.
func (c *cluster) peersOf(m *member) map[uint64]string {
	urls := map[uint64]string{}
	for _, other := range c.members {
		if other != m {
			urls[c.initialCluster(other.machine, machinesOf(c.members)).MemberID] = other.url
		}
	}
	return urls
}

// agree returns when the connected members have a leader and its entries. It compares their stores with the ledger.
func (c *cluster) agree() {
	for begun := time.Now(); !c.elect() || slices.ContainsFunc(c.connected(), c.lags); c.pass(heartbeat) {
		if time.Since(begun) > time.Minute {
			c.t.Fatalf("the members of %s do not follow one leader", c.name)
		}
	}
	for _, m := range c.connected() {
		if got := m.process.store.Revision(); got != c.last().revision {
			c.t.Fatalf("rule 1: %s of %s is at revision %d, and the ledger at %d", m.host, c.name, got, c.last().revision)
		}
		if diff := c.read(m.process.store).differs(c.last().state); diff != "" {
			c.t.Fatalf("rule 1: %s of %s has another store: %s", m.host, c.name, diff)
		}
	}
}

// elect lets one member after the other campaign, until one leads. It says whether one does.
func (c *cluster) elect() bool {
	for _, m := range c.connected() {
		if c.leader() == nil {
			m.process.campaign()
		}
	}
	return c.leader() != nil
}

// lags says whether a member lacks the leader, or some of its entries.
func (c *cluster) lags(m *member) bool {
	leader := c.leader().process.log.Status()
	own := m.process.log.Status()
	return own.Leader != leader.MemberID || own.AppliedIndex < leader.CommitIndex
}

// connect begins or ends an outage of the location for all members.
func (c *cluster) connect(up bool) {
	for _, m := range c.members {
		c.setLink(m.machine, up)
	}
}

// storeBackups starts the shipper and the schedule of each member that runs without them.
func (c *cluster) storeBackups(delay time.Duration) {
	for _, m := range c.running() {
		if m.process.endBackups == nil {
			m.process.storeBackups(delay)
		}
	}
	c.pass(0)
}

func (c *cluster) stopBackups() {
	for _, m := range c.running() {
		m.process.stopBackups()
	}
}

// image copies the directory of a member. Nothing moves meanwhile, so it is what a kill leaves: the store may lack the
// end of the log.
func (sc *scenario) image(m *member) *member {
	sc.pass(0)
	image := &member{machine: m.machine, dir: datadir.New(sc.path("member"), ""), index: m.index}
	sc.check(os.CopyFS(image.dir.Data, os.DirFS(m.dir.Data)))
	if m.runs() {
		var err error
		image.index, _, err = m.process.log.LastEntry()
		sc.check(err)
	}
	return image
}

// halt stops all members, or kills them.
func (c *cluster) halt(killed bool) { c.haltOnly(c.running(), killed) }

// haltOnly stops some members at one moment. One that is killed stores no more, and loses its way to the location.
func (c *cluster) haltOnly(members []*member, killed bool) {
	c.pass(0) // the last entry may be on its way to a follower
	var images []*member
	if killed {
		for _, m := range members {
			c.setLink(m.machine, false)
			images = append(images, c.image(m))
		}
	}
	for _, m := range members {
		m.process.stopBackups()
	}
	c.noteTimeline()
	endAll(members)
	for i, image := range images {
		*members[i] = *image
	}
}
