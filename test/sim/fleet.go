// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/etcdapi/autojoin"
)

// fleet is the machines of a world with --auto-join, and what happens to them: directories are lost or damaged, and
// more machines come.
type fleet struct {
	world       *World
	hosts       []*host
	addresses   map[string]*host           // where each URL leads
	added       map[uint64]autojoin.Member // as the entry that adds each member has it
	logs        map[uint64]*node           // the newest directory of each id, even if it is lost
	maxLearners int

	reckless     bool // losses may take the quorum
	twins, names int  // machines that are still to come: with a name that is taken, and with a new one
	person       bool // a person adds a learner

	spent    map[uint64]bool          // ids that have lost a log which had seen an election
	began    map[uint64]time.Duration // when each id got its log
	replaced map[string]bool          // names, since all faults are over
}

// The learner that a person adds.
const (
	personsID   = 100
	personsName = "standby"
)

func peerURL(name string) string { return "http://" + name }

// newFleet puts the world's nodes on hosts, without data.
func newFleet(w *World) *fleet {
	f := &fleet{
		world: w, addresses: make(map[string]*host), added: make(map[uint64]autojoin.Member), logs: make(map[uint64]*node),
		maxLearners: 1 + w.rng.IntN(2), reckless: w.rng.chance(0.25), twins: w.rng.IntN(3), names: w.rng.IntN(3),
		person: w.rng.chance(0.3), spent: make(map[uint64]bool), began: make(map[uint64]time.Duration),
		replaced: make(map[string]bool),
	}
	if f.person {
		f.maxLearners++
	}
	founders := make(map[string][]string)
	for _, n := range w.nodes {
		name := fmt.Sprint("m", n.id)
		founders[name] = []string{peerURL(name)}
		f.added[n.id] = autojoin.Member{ID: n.id, Name: name, PeerURLs: founders[name]}
		f.install(n, name, peerURL(name), founders)
	}
	w.after(w.rng.between(0, 3*time.Second), f.strike)
	return f
}

// install makes a host of an empty node. Other founders than the first ones would found another cluster.
func (f *fleet) install(n *node, name, url string, founders map[string][]string) *host {
	h := &host{world: f.world, name: name, url: url, founders: founders, clusterID: clusterID, node: n}
	if !slices.Equal(founders[name], []string{url}) {
		h.founders = maps.Clone(founders)
		h.founders[name] = []string{url}
		h.clusterID = mixBytes(clusterID, []byte(url))
	}
	n.id = 0
	n.host = h
	f.hosts = append(f.hosts, h)
	f.addresses[url] = h
	return h
}

// arrive starts one more machine.
func (f *fleet) arrive(why, name, url string) {
	f.world.note(0, why, url)
	f.install(newNode(f.world), name, url, f.hosts[0].founders).start()
}

// founderID returns the id that the flags give to a founder.
func (f *fleet) founderID(name string) uint64 {
	return uint64(slices.IndexFunc(f.hosts, func(h *host) bool { return h.name == name })) + 1
}

// strike does one thing and comes back later, often so soon that it meets a join.
func (f *fleet) strike() {
	w := f.world
	if w.healed {
		return
	}
	w.after(w.rng.between(0, pick(w.rng, []time.Duration{time.Second, 4 * time.Second, 15 * time.Second})), f.strike)
	founded := len(w.history.leaders) > 0
	switch r := w.rng.Float64(); {
	case r < 0.25 && founded && f.twins > 0:
		f.twin()
	case r < 0.35 && f.names > 0:
		f.names--
		name := fmt.Sprint("m", len(f.hosts)+1)
		f.arrive("new name", name, peerURL(name))
	case r < 0.5 && founded && f.person:
		f.addLearner()
	case r < 0.65:
		if first := f.harm(f.victim()); first && f.harm(f.victim()) {
			w.note(0, "two at once", "")
		}
	default:
		f.harm(f.victim())
	}
}

// victim returns a host, more often one that is no voter or that leads.
func (f *fleet) victim() *host {
	w := f.world
	k := f.world.history.oracle
	n := w.nodeWhere(func(n *node) bool { return !k.Members[n.id] || k.Learners[n.id] })
	if w.rng.chance(0.3) {
		n = w.leader()
	}
	if n == nil || w.rng.chance(0.5) {
		return pick(w.rng, f.hosts)
	}
	return n.host
}

// harm loses or damages a directory, if the world allows that.
func (f *fleet) harm(h *host) bool {
	w := f.world
	n := h.node
	if !f.leavesTrace(h) {
		return false
	}
	if !f.reckless && h.hasLog() && !f.quorumHasData(n) {
		return false
	}
	runsWithoutLog := h.process != nil && !h.hasLog()
	if w.history.oracle.Learners[n.id] || runsWithoutLog {
		w.note(n.id, "harm in a join", "")
	}
	if len(w.history.leaders) == 0 {
		w.note(n.id, "harm in the founding", "")
	}
	n.crash(crashPower, "harm")
	f.spent[n.id] = f.spent[n.id] || hasVoted(n)
	if h.hasLog() && w.rng.chance(0.4) {
		w.note(n.id, "damage", h.url)
		h.damage = &autojoin.Damage{}
		if w.rng.chance(0.7) {
			h.damage = &autojoin.Damage{ClusterID: clusterID, MemberID: n.id}
		}
	} else {
		w.note(n.id, "loss", h.url)
		h.empty()
	}
	if len(w.history.leaders) == 0 && !slices.ContainsFunc(w.nodes, hasVoted) {
		clear(f.spent) // no cluster has come about, and nothing is left of the attempt
	}
	n.restartIn(w.rng.between(0, 2*time.Second))
	return true
}

// hasVoted says whether a directory has seen an election.
func hasVoted(n *node) bool { return n.storage.ledger.synced.term > 1 }

// leavesTrace says whether the URL of a founder other than h leads to data of the cluster, if there is a cluster.
// Without that, nobody can tell the founders from those of a new one.
func (f *fleet) leavesTrace(h *host) bool {
	return len(f.world.history.leaders) == 0 || slices.ContainsFunc(f.hosts, func(other *host) bool {
		return other != h && other.clusterID == clusterID && f.addresses[other.url] == other && other.hasLog() && hasVoted(other.node)
	})
}

// quorumHasData says whether most voters have their logs, even without that of one node. It goes by the newest voters
// and by those that each member knows: a member that lacks a change needs the votes of the voters before it.
func (f *fleet) quorumHasData(without *node) bool {
	w := f.world
	intact := func(n *node) bool { return n != nil && n != without && !n.gone && n.host.hasLog() }
	enough := func(voters []uint64) bool {
		return most(voters, func(id uint64) bool { return intact(f.logs[id]) && !w.history.oracle.Removed[id] })
	}
	if len(w.history.leaders) == 0 {
		var founders []uint64
		for id := range uint64(w.plan.nodes) {
			founders = append(founders, id+1)
		}
		blank := func(n *node) bool {
			if n == without {
				return true
			}
			return n.host.damage == nil && !n.host.setAside && !hasVoted(n)
		}
		return enough(founders) || !slices.ContainsFunc(w.nodes, func(n *node) bool { return !blank(n) })
	}
	for _, n := range w.nodes {
		if intact(n) && w.history.oracle.Members[n.id] && slices.Contains(n.conf.GetVoters(), n.id) && !enough(n.conf.GetVoters()) {
			return false
		}
	}
	return enough(w.history.confs[len(w.history.confs)-1].voters)
}

// most says whether a majority of ids fits.
func most(ids []uint64, fits func(uint64) bool) bool {
	return len(slices.DeleteFunc(slices.Clone(ids), fits))*2 < len(ids)
}

// twin starts a second machine with a founder's name: at another URL, or at the same one, which then leads to it. The
// first machine goes on, and is often cut off for so long that it is replaced before it returns.
func (f *fleet) twin() {
	w := f.world
	first := f.hosts[w.rng.IntN(w.plan.nodes)]
	url := first.url
	if w.rng.chance(0.5) || !f.leavesTrace(f.addresses[url]) {
		url = fmt.Sprint(url, "-", len(f.hosts)+1)
	}
	f.twins--
	f.arrive("twin", first.name, url)
	if w.rng.chance(0.6) {
		f.cutOff(first, w.now+w.rng.between(5*time.Second, 25*time.Second))
	}
}

// cutOff keeps a host apart until a time, even if the nemesis joins the network.
func (f *fleet) cutOff(h *host, until time.Duration) {
	w := f.world
	if w.healed || w.now > until {
		w.net.heal()
		return
	}
	w.net.isolate(map[uint64]bool{h.node.place: true})
	w.after(tickInterval, func() { f.cutOff(h, until) })
}

// addLearner does what a person does for a standby: `etcdctl member add --learner`, and then the start.
func (f *fleet) addLearner() {
	w := f.world
	f.person = false
	f.added[personsID] = autojoin.Member{ID: personsID, PeerURLs: []string{peerURL(personsName)}}
	w.admin.change(raftpb.ConfChangeAddLearnerNode, personsID, func() {
		if w.history.oracle.Members[personsID] {
			w.after(0, func() { f.arrive("person's learner", personsName, peerURL(personsName)) })
		}
	})
}

// checkAddition refuses what etcd's membership refuses when it applies a new learner.
func (f *fleet) checkAddition(k *keyspace, c *raftpb.ConfChangeSingle) error {
	if c.GetType() != raftpb.ConfChangeAddLearnerNode {
		return nil
	}
	if len(k.Learners) >= f.maxLearners {
		return errors.New("too many learners")
	}
	for id := range k.Members {
		if slices.Equal(f.added[id].PeerURLs, f.added[c.GetNodeId()].PeerURLs) {
			return errors.New("the peer URL exists")
		}
	}
	return nil
}
