// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"maps"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// settle has all members work until no message is left. No time passes. It counts the messages.
func (h *hand) settle() map[raftpb.MessageType]int {
	h.t.Helper()
	counts := make(map[raftpb.MessageType]int)
	for busy := true; busy; {
		busy = false
		for _, id := range members {
			work(h.members[id])
		}
		for _, id := range members {
			for _, m := range h.deliver(id) {
				counts[m.GetType()]++
				busy = true
			}
		}
	}
	return counts
}

// deliver gives a member its messages, and returns them.
func (h *hand) deliver(id uint64) []*raftpb.Message {
	h.t.Helper()
	inbox := h.inbox[id]
	h.inbox[id] = nil
	for _, m := range inbox {
		if err := h.members[id].Log().Step(h.t.Context(), m); err != nil {
			h.t.Error(err)
		}
	}
	return inbox
}

// settledLeader returns a leader whose followers have applied all its entries.
func (h *hand) settledLeader() (leader uint64) {
	h.t.Helper()
	h.until("a leader that all follow", func() bool {
		leader = h.leader()
		return leader != 0 && !slices.ContainsFunc(h.members[leader].Log().Progress(), func(p Progress) bool { return p.Match == 0 })
	})
	h.settle()
	return leader
}

// A write at a follower takes its proposal, and for each follower the entry, one answer, and the commit index.
func TestMessagesOfOneWrite(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	follower := h.settledLeader()%3 + 1
	h.members[follower].Propose(1, payload(1, "value"))
	want := map[raftpb.MessageType]int{raftpb.MsgProp: 1, raftpb.MsgApp: 4, raftpb.MsgAppResp: 2}
	if got := h.settle(); !maps.Equal(got, want) {
		t.Errorf("messages %v, want %v", got, want)
	}
	for _, id := range members {
		h.machines[id].has(t, map[uint64]string{1: "value"})
	}
}

func TestOneAcknowledgementForABatch(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.settledLeader()
	for id := uint64(1); id <= 5; id++ {
		h.members[leader].Propose(id, payload(id, "value"))
		work(h.members[leader])
	}
	if got := h.settle()[raftpb.MsgAppResp]; got != 2 {
		t.Errorf("two followers have acknowledged five entries, which they saved together, in %d messages", got)
	}
	for _, id := range members {
		if h.machines[id].value(5) == "" {
			t.Errorf("member %d lacks the last value", id)
		}
	}
}

// The only acknowledgement of an entry is lost, and no further write follows.
func TestLostAcknowledgement(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	leader := h.settledLeader()
	unheard := leader%3 + 1
	h.members[leader].Propose(1, payload(1, "value"))
	work(h.members[leader])
	h.deliver(unheard)
	work(h.members[unheard])
	h.inbox[leader] = nil
	h.settle()
	lags := func(p Progress) bool { return p.Match < h.members[leader].Log().Status().CommitIndex }
	if !slices.ContainsFunc(h.members[leader].Log().Progress(), lags) {
		t.Fatal("no acknowledgement was lost")
	}
	h.members[leader].Tick()
	h.settle()
	if all := h.members[leader].Log().Progress(); slices.ContainsFunc(all, lags) {
		t.Errorf("after a heartbeat, the leader knows %+v", all)
	}
}
