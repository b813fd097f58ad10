// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/etcdapi/autojoin"
)

// host is a machine on which a supervisor runs a member with --auto-join, always with the same flags. Its node is its
// directory. The host asks the questions and makes the changes; package autojoin decides.
type host struct {
	world     *World
	name, url string
	founders  map[string][]string // --initial-cluster
	clusterID uint64              // that they would found
	node      *node
	damage    *autojoin.Damage // of the directory
	setAside  bool             // damaged files lie beside it
	process   *process         // nil while none runs
}

// process is what a host forgets in a crash.
type process struct {
	id        uint64
	seeker    *autojoin.Seeker
	witnessed []uint64
	watch     autojoin.Watch
	deciding  bool                     // about a request, as the leader
	heard     map[uint64]time.Duration // when each member last answered in raft; only for the checkers
}

// askAgain is the pause between two rounds of questions.
const askAgain = 400 * time.Millisecond

// after calls do after d, unless the process has ended by then.
func (h *host) after(d time.Duration, do func()) {
	p := h.process
	h.world.after(d, func() {
		if p != nil && h.process == p {
			do()
		}
	})
}

// hasLog says whether the directory has a log that can be opened.
func (h *host) hasLog() bool { return h.node.incarnation > 0 && h.damage == nil }

// start starts a process, unless one runs.
func (h *host) start() {
	if h.process != nil {
		return
	}
	p := &process{id: autojoin.NewID(h.world.rng.Uint32()), heard: make(map[uint64]time.Duration)}
	h.process = p
	h.world.note(h.node.id, "process", h.url, p.id)
	if h.hasLog() {
		h.open()
		return
	}
	p.seeker = &autojoin.Seeker{
		Request:  autojoin.Request{ID: p.id, Name: h.name, PeerURLs: []string{h.url}, Damage: h.damage},
		Founders: h.founders, ClusterID: h.clusterID, Served: h.setAside,
	}
	h.seek()
}

// exit ends the process, and the supervisor starts another one.
func (h *host) exit(why string) {
	h.world.note(h.node.id, "exit", why)
	h.node.crash(crashProcess, "exit")
	h.node.restartIn(h.world.rng.between(time.Second, 5*time.Second))
}

// empty gives the host a new directory.
func (h *host) empty() {
	w := h.world
	old := h.node
	old.gone = true
	h.node = emptyNode(w, old.place)
	h.damage = nil
	h.setAside = false
	h.node.host = h
	w.nodes[old.place-1] = h.node
}

// seek makes one round of questions and follows the decision.
func (h *host) seek() {
	w := h.world
	s := h.process.seeker
	h.probe(h.withCallers(s.URLs()), func(answers []autojoin.Answer) {
		step := s.Next(w.plan.bug.seekerHears(h, answers))
		if step.Do != autojoin.Ask {
			h.follow(step)
			return
		}
		request := s.Request
		h.askLeader(step.URLs[0], h.follow, func(leader *host, reply func(autojoin.Step)) { leader.serveJoin(request, reply) })
	})
}

// withCallers adds the URLs of the members that try to connect with this host.
func (h *host) withCallers(urls []string) []string {
	w := h.world
	for _, other := range w.fleet.hosts {
		if !other.node.up || slices.Contains(urls, other.url) || w.net.cut[link{other.node.place, h.node.place}] {
			continue
		}
		if slices.ContainsFunc(other.members(), func(m autojoin.Member) bool { return w.fleet.addresses[m.PeerURLs[0]] == h }) {
			urls = append(urls, other.url)
		}
	}
	return urls
}

// follow does what the seeker or the leader has decided.
func (h *host) follow(step autojoin.Step) {
	w := h.world
	p := h.process
	switch {
	case step.Do == autojoin.Refuse:
		h.exit(step.Why)
	case step.Do == autojoin.Found:
		w.note(0, "found", h.url)
		p.witnessed = step.Witnessed
		w.fleet.checkFounding(h)
		h.begin(w.fleet.founderID(h.name), false)
	case step.Do == autojoin.Adopt:
		w.note(step.ID, "adopt", h.url)
		h.begin(step.ID, true)
	case step.Do == autojoin.Done && h.damage == nil:
		h.begin(p.id, true)
	case step.Do == autojoin.Done:
		w.note(h.node.id, "set aside", h.url)
		h.empty()
		h.setAside = true
		p.seeker.Served = true
		p.seeker.Request.Damage = nil
		h.after(0, h.seek)
	default:
		w.note(0, "wait", h.url+": "+step.Why)
		h.after(askAgain, h.seek)
	}
}

// begin starts a member on an empty directory.
func (h *host) begin(id uint64, joins bool) {
	h.node.id = id
	h.node.joins = joins
	h.process.seeker = nil
	h.world.fleet.began[id] = h.world.now
	h.world.fleet.checkID(h)
	h.open()
}

// open runs the member after the time that a start takes. A crash in that time leaves a new directory empty.
func (h *host) open() {
	w := h.world
	h.after(w.rng.between(0, 300*time.Millisecond), func() {
		w.fleet.logs[h.node.id] = h.node
		h.node.open()
		h.keepWatch()
		h.advance()
	})
}

// keepWatch observes the other members for as long as the process runs.
func (h *host) keepWatch() {
	if h.node.up {
		h.observe()
		h.after(h.node.clock.real(autojoin.ObserveEvery), h.keepWatch)
	}
}

// advance publishes the name of a member that a person has added, and asks for the vote of a learner. Every learner
// asks, so that the leader's decision alone must keep a person's learner from its vote.
func (h *host) advance() {
	w := h.world
	n := h.node
	if !n.up {
		return
	}
	status := n.log.Log().Status()
	own, known := h.member(n.id)
	if known && !own.Learner {
		return
	}
	h.after(2*askAgain, h.advance)
	if known && own.Name == "" {
		id := w.newID()
		put := &pb.PutRequest{Key: []byte(publishedKey(n.id)), Value: []byte(h.name)}
		n.run("publish", func() {
			n.log.Propose(id, encode(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: id}, Put: put}))
		})
	}
	if leader, ok := h.member(status.Leader); ok && known {
		h.askLeader(leader.PeerURLs[0], func(autojoin.Step) {}, func(leader *host, reply func(autojoin.Step)) {
			leader.servePromote(n.id, reply)
		})
	}
}

// publishedKey stands for the entry with which a member publishes its name and client URLs.
func publishedKey(id uint64) string { return fmt.Sprint("published/", id) }

// state returns what the running member has applied.
func (h *host) state() *keyspace { return h.node.sm.(*memoryMachine).keyspace }

// member returns a member as this one knows it.
func (h *host) member(id uint64) (autojoin.Member, bool) {
	if !h.node.up || !h.state().Members[id] {
		return autojoin.Member{}, false
	}
	m := h.world.fleet.added[id]
	m.Learner = h.state().Learners[id]
	if m.Name == "" {
		m.Name = h.state().Keys[publishedKey(id)].Value
		m.Started = m.Name != ""
	}
	return m, true
}

// members returns all members that this one knows.
func (h *host) members() []autojoin.Member {
	var all []autojoin.Member
	progress := h.node.log.Log().Progress()
	for _, id := range slices.Sorted(maps.Keys(h.state().Members)) {
		m, _ := h.member(id)
		for _, p := range progress {
			if p.ID == id && p.Match > 0 {
				m.Started = true
			}
		}
		all = append(all, m)
	}
	return all
}

// answer is what the process says about itself.
func (h *host) answer() autojoin.Answer {
	n := h.node
	p := h.process
	a := autojoin.Answer{Name: h.name, Process: p.id, ClusterID: clusterID, Witnessed: p.witnessed}
	rejoins := h.setAside && p.seeker != nil
	switch {
	case h.damage != nil || rejoins:
		a.State = autojoin.Damaged
		a.ClusterID = 0
	case p.seeker != nil:
		a.State = autojoin.Empty
		a.ClusterID = h.clusterID
	case !n.up:
		a.State = autojoin.Starting
	default:
		status := n.log.Log().Status()
		a.State = autojoin.Running
		a.Leader = status.Leader
		a.Members = h.members()
		if status.Term == 1 {
			a.State = autojoin.Unused
		}
	}
	return a
}

// admits says whether the transport takes a message. As rafthttp does, it tells a removed sender, which then ends.
func (h *host) admits(from *node, m *raftpb.Message) bool {
	w := h.world
	if !h.state().Removed[from.id] {
		if t := m.GetType(); t == raftpb.MsgAppResp || t == raftpb.MsgHeartbeatResp {
			h.process.heard[from.id] = w.now
		}
		return true
	}
	if from.up && !w.net.cut[link{h.node.place, from.place}] {
		from.host.exit("removed")
	}
	return false
}
