// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A member that answers heartbeats, but takes no entries, is not sent them again and again. It catches up afterwards.
func TestStuckMemberIsNotFlooded(t *testing.T) {
	for name, partOfWork := range map[string]func(*Manual){
		"its WAL hangs":   func(*Manual) {},
		"its store hangs": func(m *Manual) { m.BeginSave(); m.FinishSave() },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBehind(t)
			b.catchUp()
			leader := b.settledLeader()
			stuck, sound := leader%3+1, (leader+1)%3+1
			b.members[stuck].l.opts.backlogEntries = 5
			rounds := func() (entries int) {
				for range 20 {
					b.written++
					b.members[leader].Propose(b.written, payload(b.written, "value"))
					for _, m := range b.deliver(stuck) {
						entries += len(m.GetEntries())
					}
					b.beat(leader)
					work(b.members[leader])
					work(b.members[sound])
					partOfWork(b.members[stuck])
				}
				return entries
			}
			b.members[leader].Log().ReportUnreachable(stuck)
			rounds()
			if n := rounds(); n > 0 {
				t.Errorf("the member is sent %d more entries", n)
			}
			b.catchUp()
		})
	}
}

func TestLostProbeIsMadeUpFor(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.settledLeader()
	follower := leader%3 + 1
	h.cut = follower
	h.members[leader].Log().ReportUnreachable(follower)
	h.members[leader].Propose(1, payload(1, "value"))
	h.settle()
	h.cut = 0
	h.members[leader].Tick()
	h.settle()
	h.machines[follower].has(t, map[uint64]string{1: "value"})
}

func TestEmptyProbeShowsAFork(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.settledLeader()
	follower := leader%3 + 1
	l := h.members[follower].Log()
	index, term := l.applied.Load(), l.Term()+1
	err := l.Step(t.Context(), &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: &leader, To: &follower, Term: &term, Index: &index, LogTerm: &term, Commit: &index,
	})
	if !errors.As(err, new(*ForkError)) {
		t.Errorf("error %v", err)
	}
}
