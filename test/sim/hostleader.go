// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"maps"
	"reflect"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/etcdapi/autojoin"
	"keelson.io/keelson/raftlog"
)

// observe gives the watch what raft knows of the members.
func (h *host) observe() {
	log := h.node.log.Log()
	var progress []autojoin.Progress
	for _, p := range log.Progress() {
		progress = append(progress, autojoin.Progress{ID: p.ID, Match: p.Match, Active: p.RecentActive})
	}
	status := log.Status()
	h.process.watch.Observe(h.node.clock.Now(), status.Term, status.CommitIndex, progress)
}

// facts returns what the leader decides on.
func (h *host) facts() autojoin.Leader {
	h.observe()
	return autojoin.Leader{
		ClusterID: clusterID, Members: h.members(), Removed: slices.Sorted(maps.Keys(h.state().Removed)),
		MaxLearners: h.world.fleet.maxLearners, Watch: &h.process.watch,
	}
}

// serveJoin answers a process that asks for a place in the cluster.
func (h *host) serveJoin(r autojoin.Request, reply func(autojoin.Step)) {
	h.serve(r, reply, func(l autojoin.Leader, decided func(autojoin.Step)) {
		h.probe(l.URLs(r), func(answers []autojoin.Answer) {
			h.observe()
			decided(h.world.plan.bug.join(h, l, r, answers))
		})
	})
}

// servePromote answers a learner that asks for its vote.
func (h *host) servePromote(id uint64, reply func(autojoin.Step)) {
	h.serve(autojoin.Request{ID: id}, reply, func(l autojoin.Leader, decided func(autojoin.Step)) {
		decided(h.world.plan.bug.promote(l, id))
	})
}

// decision decides about a request, at once or after some questions.
type decision func(l autojoin.Leader, decided func(autojoin.Step))

// serve takes one request at a time.
func (h *host) serve(r autojoin.Request, reply func(autojoin.Step), decide decision) {
	p := h.process
	switch {
	case !h.node.leads():
		reply(autojoin.Step{Do: autojoin.Wait, Why: "not the leader"})
	case p.deciding:
		h.after(h.world.rng.between(askAgain/10, askAgain), func() { h.serve(r, reply, decide) })
	default:
		p.deciding = true
		h.change(r, decide, func(step autojoin.Step) {
			p.deciding = false
			reply(step)
		})
	}
}

// change decides after a linearizable read, proposes the change if there is one, and decides again.
func (h *host) change(r autojoin.Request, decide decision, reply func(autojoin.Step)) {
	w := h.world
	n := h.node
	term := n.log.Log().Term()
	deposed := func() bool { return !n.leads() || n.log.Log().Term() != term }
	again := func(why string) { reply(autojoin.Step{Do: autojoin.Wait, Why: why}) }
	var read <-chan error
	n.run("read", func() { read = n.log.ReadIndex() })
	await(h, read, func(err error, ok bool) {
		if err != nil || !ok || deposed() {
			again("no linearizable read")
			return
		}
		l := h.facts()
		decide(l, func(step autojoin.Step) {
			kind, changes := changeTypes[step.Do]
			switch {
			case !changes:
				reply(step)
				return
			case deposed() || !reflect.DeepEqual(l.Members, h.members()):
				again("the leader or the members have changed")
				return
			}
			proposal := w.newID()
			w.note(n.id, string(step.Do), r.Name, step.ID, proposal)
			w.fleet.checkChange(h, r, step)
			if step.Do == autojoin.Add {
				w.fleet.added[step.ID] = autojoin.Member{ID: step.ID, Name: r.Name, PeerURLs: r.PeerURLs}
			}
			cc := &raftpb.ConfChange{Type: kind.Enum(), NodeId: new(step.ID), Id: new(proposal)}
			var outcome <-chan raftlog.Outcome
			n.run("change", func() { outcome = n.log.ProposeConfChange(cc) })
			await(h, outcome, func(o raftlog.Outcome, ok bool) {
				if o.Err != nil || !ok {
					again("the change has failed")
					return
				}
				h.change(r, decide, reply)
			})
		})
	})
}

var changeTypes = map[autojoin.Action]raftpb.ConfChangeType{
	autojoin.Remove:  raftpb.ConfChangeRemoveNode,
	autojoin.Add:     raftpb.ConfChangeAddLearnerNode,
	autojoin.Promote: raftpb.ConfChangeAddNode,
}
