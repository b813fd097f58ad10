// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// These tests belong to the list in DESIGN.md of what raftlog expects of raft.

func TestVoteIsSavedBeforeOthersAreAsked(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.settledLeader()
	candidate := leader%3 + 1
	if err := h.members[leader].Transfer(candidate); err != nil {
		t.Fatal(err)
	}
	h.deliver(candidate)
	if h.waits(leader, raftpb.MsgVote) {
		t.Error("the candidate asks before its save")
	}
	work(h.members[candidate])
	if !h.waits(leader, raftpb.MsgVote) {
		t.Error("the candidate does not ask after its save")
	}
}

// A proposal that waits at a leader may outlast its term. Its proposer then makes it again.
func TestDeferredProposalStaysInItsTerm(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.settledLeader()
	l := h.members[leader].l
	for id, term := range map[uint64]uint64{1: l.Term() - 1, 2: l.Term()} {
		entries := []*raftpb.Entry{{Data: payload(id, "value")}}
		l.inbox.deferLocked(&raftpb.Message{Type: raftpb.MsgProp.Enum(), From: new(leader%3 + 1), Term: &term, Entries: entries}, 0, &l.opts)
	}
	h.members[leader].Tick()
	h.settle()
	if m := h.machines[leader]; m.value(1) != "" || m.value(2) == "" {
		t.Errorf("of the last term: %q, of this term: %q", m.value(1), m.value(2))
	}
}

func TestEarlyChangeIsRefused(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.members[h.settledLeader()]
	var second <-chan Outcome
	for _, id := range []uint64{4, 5} {
		second = leader.ProposeConfChange(&raftpb.ConfChange{Id: &id, Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: &id})
	}
	work(leader)
	if len(second) == 0 || !errors.Is((<-second).Err, ErrConfChangePending) {
		t.Error("the second of two changes is not refused")
	}
}

// hasRoomLocked lets such a message pass whatever the backlog is.
func TestAppendBeforeTheCommitIndexAddsNothing(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.settledLeader()
	follower := leader%3 + 1
	l := h.members[follower].l
	last, term := l.lastIndex, l.Term()
	before, err := l.whole.Term(last - 1)
	if err != nil {
		t.Fatal(err)
	}
	h.inbox[follower] = []*raftpb.Message{{
		Type: raftpb.MsgApp.Enum(), From: &leader, To: &follower, Term: &term, Index: new(last - 1), LogTerm: &before,
		Entries: []*raftpb.Entry{{Index: &last, Term: &term}, {Index: new(last + 1), Term: &term}},
	}}
	h.deliver(follower)
	if l.lastIndex != last {
		t.Errorf("the log has grown from %d to %d", last, l.lastIndex)
	}
}

func TestHeartbeatsCountTheReads(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.members[h.settledLeader()]
	for want := uint64(1); want <= 2; want++ {
		read := leader.ReadIndex()
		h.settle()
		if got := leader.l.outbox.heartbeats.newest; got != want || len(read) == 0 {
			t.Errorf("read %d has the number %d, and %d results", want, got, len(read))
		}
	}
}

func TestStorageThreadCausesAHeartbeat(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	id := h.settledLeader()
	leader := h.members[id]
	leader.l.mu.Lock()
	leader.l.stepLocalLocked(&raftpb.Message{Type: raftpb.MsgBeat.Enum(), From: new(raft.LocalAppendThread)})
	leader.release()
	if !h.waits(id%3+1, raftpb.MsgHeartbeat) {
		t.Error("no heartbeat is sent")
	}
}

func TestProgressIsOrdered(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	l := h.members[h.settledLeader()].l
	for range 100 { // a map may be in order by chance
		if all := l.Progress(); !slices.EqualFunc(all, members, func(p Progress, id uint64) bool { return p.ID == id }) {
			t.Fatalf("got %+v", all)
		}
	}
}
