// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"errors"
	"math"
	"testing"

	"go.etcd.io/raft/v3"
)

// settled returns a leader and its followers, which have all its entries.
func (h *hand) settled() []uint64 {
	h.until("a leader", func() bool { return h.leader() != 0 })
	leader := h.leader()
	for range 10 {
		h.write(leader)
	}
	return []uint64{leader, leader%3 + 1, (leader+1)%3 + 1}
}

// slowDisks have syncs that take some ticks.
type slowDisks struct{ ticks, syncing [3]int }

// work has the members save and apply for one tick.
func (d *slowDisks) work(h *hand, ids []uint64) {
	for i, id := range ids {
		m := h.members[id]
		if d.syncing[i] > 0 || m.BeginSave() {
			d.syncing[i]++
		}
		// The answer to a pre-vote has nothing to sync.
		if b := m.batch; d.syncing[i] == d.ticks[i] || (b.state == nil && len(b.entries) == 0) {
			d.syncing[i] = 0
			m.FinishSave()
		}
		for m.Apply() {
		}
	}
}

// When the leader is lost, the others elect one although their votes take longer than an election timeout.
func TestElectionOnSlowDisks(t *testing.T) {
	for _, ticks := range [][3]int{{1, 1, 22}, {1, 12, 12}, {1, 22, 22}} {
		h := newHand(t, 1)
		ids := h.settled()
		h.cut = ids[0]
		disks := slowDisks{ticks: ticks}
		for tick := 0; h.leader() == 0; tick++ {
			if tick == 5000 {
				t.Fatalf("no leader with syncs of %v ticks", ticks)
			}
			disks.work(h, ids)
			h.beat(ids[1])
			h.beat(ids[2])
		}
		h.end()
	}
}

// ticksToCampaign restarts a member, and returns how long it waits for a leader. raft draws 10 to 19 ticks.
func (h *hand) ticksToCampaign(id uint64) (ticks int) {
	h.crash(id)
	m := h.members[id]
	for work(m); m.l.rn.BasicStatus().RaftState == raft.StateFollower; ticks++ {
		m.Tick()
	}
	return ticks
}

func TestEarlyElectionInterruptsNoLeader(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	ids := h.settled()
	leader := h.members[ids[0]].Log()
	term := leader.Status().Term
	h.tune = func(o *Options) { o.EarlyElection = true }
	for range 10 {
		if ticks := h.ticksToCampaign(ids[1]); ticks > 11 {
			t.Errorf("it campaigns after %d ticks", ticks)
		}
		for range 3 {
			h.write(ids[0])
		}
	}
	if got := leader.Status().Term; got != term {
		t.Errorf("the term went from %d to %d", term, got)
	}

	h.tune = func(o *Options) {
		o.EarlyElection = true
		o.DisablePreVote = true
	}
	for range 10 {
		if ticks := h.ticksToCampaign(ids[1]); ticks < 10 {
			t.Errorf("without the pre-vote, it campaigns after %d ticks", ticks)
		}
	}
}

// A slow leader hands over only to members that can elect a leader without it. An election timeout has ten ticks.
func TestWhenSlowLeaderHandsOver(t *testing.T) {
	const hung = math.MaxInt
	for name, test := range map[string]struct {
		syncTicks [3]int // the leader's first
		oneIsDown bool
		handsOver bool
	}{
		"the others are quick":     {syncTicks: [3]int{15, 1, 1}, handsOver: true},
		"one is down":              {syncTicks: [3]int{15, 1, 1}, oneIsDown: true},
		"hung, and one is down":    {syncTicks: [3]int{hung, 1, 1}, oneIsDown: true},
		"one is slow, too":         {syncTicks: [3]int{15, 1, 15}},
		"two hang":                 {syncTicks: [3]int{hung, 1, hung}},
		"the others are less slow": {syncTicks: [3]int{30, 9, 9}},
		"hung beside slow ones":    {syncTicks: [3]int{hung, 6, 6}, handsOver: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHand(t, 1)
			defer h.end()
			ids := h.settled()
			leader := h.members[ids[0]]
			leader.l.props.maxTicks = 70
			if test.oneIsDown {
				h.cut = ids[2]
			}
			disks := slowDisks{ticks: test.syncTicks}
			handsOver := false
			for tick := 0; tick < 300 && !handsOver; tick++ {
				h.written++
				leader.Propose(h.written, payload(h.written, "value"))
				disks.work(h, ids)
				h.beat(ids[0])
				handsOver = leader.l.rn.BasicStatus().LeadTransferee != 0
			}
			if handsOver != test.handsOver {
				t.Errorf("it hands over: %v", handsOver)
			}
		})
	}
}

// A proposal may be applied if it has reached a leader, even if its member has none when it times out.
func TestOnlyQueuedProposalsWereNotProposed(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	ids := h.settled()
	follower := h.members[ids[1]]
	follower.l.props.maxTicks = 70
	forwarded := follower.Propose(100, payload(100, "forwarded"))
	work(follower)
	h.cut = ids[1]
	for follower.Log().Leader() != 0 {
		follower.Tick()
	}
	queued := follower.Propose(101, payload(101, "queued"))
	for len(queued) == 0 {
		work(follower)
		follower.Tick()
	}
	if err := (<-forwarded).Err; !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrNotProposed) {
		t.Errorf("the forwarded one: %v", err)
	}
	if err := (<-queued).Err; !errors.Is(err, ErrNotProposed) {
		t.Errorf("the queued one: %v", err)
	}
}
