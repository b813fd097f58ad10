// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	crand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
)

// hand runs members step by step in one goroutine, in an order that depends on a seed.
type hand struct {
	t        *testing.T
	rng      *rand.Rand
	clock    clockwork.Clock
	members  map[uint64]*Manual
	machines map[uint64]*machine
	dirs     map[uint64]string
	inbox    map[uint64][]*raftpb.Message
	cut      uint64                                // the isolated member
	hold     func(*raftpb.Message, *StateSnapshot) // if set, takes the snapshots that are sent
	tune     func(*Options)                        // if set, changes the options of each start
	trace    []string
	written  uint64 // number of values that write has proposed
}

// handLink is the Transport of such a member.
type handLink struct {
	h    *hand
	self uint64
}

func (k handLink) Send(messages []*raftpb.Message) {
	for _, m := range messages {
		if k.h.cut == k.self || k.h.cut == m.GetTo() {
			continue
		}
		k.h.inbox[m.GetTo()] = append(k.h.inbox[m.GetTo()], proto.Clone(m).(*raftpb.Message))
	}
}

func (k handLink) SendSnapshot(m *raftpb.Message, s *StateSnapshot) {
	if k.h.hold != nil {
		k.h.hold(m, s)
		return
	}
	k.h.receive(m, s)
	k.Send([]*raftpb.Message{m})
}

// receive gives the content of a snapshot to the machine of its receiver.
func (h *hand) receive(m *raftpb.Message, s *StateSnapshot) {
	body, err := io.ReadAll(s.Body)
	if err := errors.Join(err, s.Body.Close()); err != nil {
		h.t.Error(err)
	}
	h.machines[m.GetTo()].receive(s.Snapshot.GetMetadata().GetIndex(), body)
}

func newHand(t *testing.T, seed uint64) *hand {
	h := &hand{
		t: t, rng: rand.New(rand.NewPCG(seed, 1)), clock: clockwork.NewFakeClock(),
		members: make(map[uint64]*Manual), machines: make(map[uint64]*machine), dirs: make(map[uint64]string),
		inbox: make(map[uint64][]*raftpb.Message),
	}
	for _, id := range members {
		h.dirs[id], h.machines[id] = t.TempDir(), newMachine()
		h.open(id)
	}
	return h
}

func (h *hand) open(id uint64) {
	h.t.Helper()
	opts := withFlags(Options{
		Storage: newTestStorage(h.dirs[id]), MemberID: id, ClusterID: testCluster, Transport: handLink{h, id}, Clock: h.clock,
		SnapshotCount: 10, SnapshotCatchUpEntries: 5, SnapshotCatchUpBytes: 1,
		ProposalTimeout: time.Hour, // the members' clocks run much faster than their other steps
	})
	for _, p := range members {
		opts.Peers = append(opts.Peers, raft.Peer{ID: p, Context: fmt.Appendf(nil, "member %d", p)})
	}
	if h.tune != nil {
		h.tune(&opts)
	}
	m, err := OpenManual(opts, h.machines[id])
	if err != nil {
		h.t.Fatal(err)
	}
	h.members[id] = m
}

// crash stops a member without a clean shutdown and starts it again.
func (h *hand) crash(id uint64) {
	h.members[id].Crash()
	if err := h.members[id].l.storage.Close(); err != nil {
		h.t.Error(err)
	}
	h.machines[id], h.inbox[id] = h.machines[id].reopened(), nil
	index, ok, err := disk.NewestSnapshot(h.dirs[id] + "/member/wal")
	if err != nil {
		h.t.Fatal(err)
	}
	if ok {
		h.machines[id].finishRestore(h.t, index)
	}
	h.open(id)
}

// step runs one step of a random member.
func (h *hand) step() {
	id := members[h.rng.IntN(len(members))]
	m := h.members[id]
	did := false
	what := h.rng.IntN(10)
	switch what {
	case 0:
		m.Tick()
	case 1, 2:
		did = m.BeginSave()
	case 3, 4:
		m.FinishSave()
	case 5, 6:
		did = m.Apply()
	case 7:
		did = m.Background()
	default:
		if len(h.inbox[id]) > 0 {
			in := h.inbox[id][0]
			h.inbox[id] = h.inbox[id][1:]
			err := m.Log().Step(h.t.Context(), in)
			if in.GetType() == raftpb.MsgSnap {
				status := raft.SnapshotFinish
				if err != nil {
					status = raft.SnapshotFailure
				}
				h.members[in.GetFrom()].Log().ReportSnapshot(id, status)
			} else if err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) {
				h.t.Error(err)
			}
			h.trace = append(h.trace, fmt.Sprint(in.GetType(), in.GetFrom(), in.GetTerm(), in.GetIndex(), in.GetLogTerm(), in.GetCommit(), len(in.GetEntries())))
		}
	}
	s := m.Log().Status()
	h.trace = append(h.trace, fmt.Sprint(id, what, did, s))
}

// leader returns the leader's id, or 0 if there is no leader.
func (h *hand) leader() uint64 {
	for _, id := range members {
		if s := h.members[id].Log().Status(); s.Lead && id != h.cut {
			return id
		}
	}
	return 0
}

// beat delivers all messages, the leader's last, and then advances the leader's clock by a tick.
func (h *hand) beat(leader uint64) {
	for _, id := range []uint64{leader%3 + 1, (leader+1)%3 + 1, leader} {
		for _, m := range h.inbox[id] {
			if err := h.members[id].Log().Step(h.t.Context(), m); err != nil {
				h.t.Error(err)
			}
		}
		h.inbox[id] = nil
	}
	h.members[leader].Tick()
}

// write proposes a value at the leader, and then has all members do their work.
func (h *hand) write(leader uint64) {
	h.written++
	h.members[leader].Propose(h.written, payload(h.written, "value"))
	h.beat(leader)
	for _, id := range members {
		work(h.members[id])
	}
}

// outdate returns a leader, and a follower that lacks entries which the leader no longer has.
func (h *hand) outdate() (leader, lagging uint64) {
	h.t.Helper()
	h.until("a leader that has heard from all", func() bool {
		leader = h.leader()
		return leader != 0 && !slices.ContainsFunc(h.members[leader].Log().Progress(), func(p Progress) bool { return !p.RecentActive })
	})
	lagging = leader%3 + 1
	h.cut = lagging
	for range 50 {
		h.write(leader)
	}
	h.cut = 0
	return leader, lagging
}

func (h *hand) until(what string, ok func() bool) {
	h.t.Helper()
	for range 1_000_000 {
		if ok() {
			return
		}
		h.step()
	}
	h.t.Fatalf("not in a million steps: %s", what)
}

// run returns all events of a cluster that has elections, writes, partitions, crashes and snapshots.
func (h *hand) run() []string {
	h.until("a leader", func() bool { return h.leader() != 0 })
	var outcomes []<-chan Outcome
	propose := func(at, id uint64) {
		outcomes = append(outcomes, h.members[at].Propose(id, payload(id, fmt.Sprint(id))))
	}
	settle := func() {
		h.until("proposals have results", func() bool {
			return !slices.ContainsFunc(outcomes, func(c <-chan Outcome) bool { return len(c) == 0 })
		})
		for i, c := range outcomes {
			// If a snapshot skips the results of forwarded proposals, their results are unknown.
			if o := <-c; o.Err != nil && !errors.Is(o.Err, ErrResultUnknown) {
				h.t.Errorf("outcome %d: %v", i, o.Err)
			}
		}
		outcomes = nil
	}
	for id := uint64(1); id <= 30; id++ {
		propose(members[id%3], id)
	}
	settle()
	h.cut = h.leader()%3 + 1
	for id := uint64(100); id <= 160; id++ {
		propose(h.leader(), id)
		settle()
	}
	lagging := h.cut
	h.cut = 0
	for id := uint64(200); id <= 220; id++ {
		propose(members[id%3], id)
	}
	if crashed := h.leader(); crashed != 0 {
		h.until("its snapshots are handed on", func() bool { return !h.members[crashed].Background() })
	}
	settle()
	read := h.members[lagging].ReadIndex()
	h.until("a read", func() bool { return len(read) > 0 })
	if err := <-read; err != nil {
		h.t.Error(err)
	}
	if h.machines[lagging].restores == 0 {
		h.t.Error("the state was not sent")
	}
	h.crash(h.leader())
	h.until("another leader", func() bool { return h.leader() != 0 })
	propose(h.leader(), 300)
	settle()
	h.until("all are equal", func() bool {
		a, b, c := h.machines[1], h.machines[2], h.machines[3]
		return a.index == b.index && b.index == c.index
	})
	for _, id := range members {
		if !slices.Equal(h.machines[id].order, h.machines[1].order) {
			h.t.Errorf("members 1 and %d differ", id)
		}
	}
	h.end()
	return h.trace
}

func (h *hand) end() {
	for _, id := range members {
		h.members[id].Crash()
		if err := h.members[id].l.storage.Close(); err != nil {
			h.t.Error(err)
		}
	}
}

// The same seed results in the same run, message by message.
func TestManualIsDeterministic(t *testing.T) {
	smallSegments(t, 64<<10)
	reader := crand.Reader
	defer func() { crand.Reader = reader }()
	for seed := range uint64(2) {
		var runs [2][]string
		for i := range runs {
			crand.Reader = rand.NewChaCha8([32]byte{byte(seed)})
			runs[i] = newHand(t, seed).run()
		}
		for i := range min(len(runs[0]), len(runs[1])) {
			if runs[0][i] != runs[1][i] {
				t.Fatalf("seed %d, event %d: %s\nthen %s", seed, i, runs[0][i], runs[1][i])
			}
		}
		if len(runs[0]) != len(runs[1]) {
			t.Fatalf("seed %d: %d events, then %d", seed, len(runs[0]), len(runs[1]))
		}
	}
}

// A follower counts as active while its answers are on their way, also when raft has just reset its own record.
// A member that is cut off does not.
func TestActiveFollowers(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	silent := func() (ids []uint64) {
		for _, p := range h.members[h.leader()].Log().Progress() {
			if !p.RecentActive {
				ids = append(ids, p.ID)
			}
		}
		return ids
	}
	h.until("a leader that has heard from all", func() bool { return h.leader() != 0 && len(silent()) == 0 })
	leader := h.leader()
	electionTicks := h.members[leader].l.opts.ElectionTicks
	for i := range 3 * electionTicks {
		if h.beat(leader); len(silent()) != 0 {
			t.Fatalf("after tick %d, these are inactive: %d", i, silent())
		}
	}
	h.cut = leader%3 + 1
	for range 2*electionTicks + 1 {
		h.beat(leader)
	}
	if got := silent(); !slices.Equal(got, []uint64{h.cut}) {
		t.Errorf("inactive: %d, want %d", got, h.cut)
	}
}

// A leader that is deposed ends the snapshots that it sends.
func TestTransferEndsWithItsTerm(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	sent := 0
	h.hold = func(*raftpb.Message, *StateSnapshot) { sent++ }
	leader, _ := h.outdate()
	sender := h.machines[leader]
	for i := 0; sent == 0 && i < 100; i++ {
		h.write(leader)
	}
	if sent != 1 || sender.closed != 0 {
		t.Fatalf("%d snapshots are on their way, %d were ended", sent, sender.closed)
	}
	h.cut = leader
	for i := 0; h.members[leader].Log().Status().Lead && i < 100; i++ {
		h.write(leader)
	}
	if sender.closed != 1 {
		t.Errorf("%d snapshots were ended, want 1", sender.closed)
	}
}

// A receiver may restore a snapshot after its sender has given up. It then gets the entries that follow, and not
// another snapshot.
func TestLateRestore(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	var first *raftpb.Message
	failed := 0
	h.hold = func(m *raftpb.Message, s *StateSnapshot) {
		if first == nil {
			first = proto.CloneOf(m)
			body, err := io.ReadAll(s.Body)
			if err != nil {
				t.Error(err)
			}
			h.machines[m.GetTo()].receive(s.Snapshot.GetMetadata().GetIndex(), body)
		}
		if err := s.Body.Close(); err != nil {
			t.Error(err)
		}
		failed++
	}
	leader, lagging := h.outdate()
	write := func() {
		h.write(leader)
		for ; failed > 0; failed-- {
			h.members[leader].Log().ReportSnapshot(lagging, raft.SnapshotFailure)
		}
	}
	for range 100 {
		write()
	}
	if first == nil {
		t.Fatal("no snapshot was sent")
	}
	if err := h.members[lagging].Log().Step(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		write()
	}
	if behind := h.machines[leader].index - h.machines[lagging].index; behind > 5 {
		t.Errorf("the receiver is still %d entries behind", behind)
	}
}

// A follower whose store hangs refuses each snapshot. The leader offers them less and less often, and the follower
// still gets one when it recovers.
func TestRefusedSnapshotsBecomeRare(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	offered, refused := 0, 0
	h.hold = func(_ *raftpb.Message, s *StateSnapshot) {
		if err := s.Body.Close(); err != nil {
			t.Error(err)
		}
		offered++
	}
	leader, lagging := h.outdate()
	const ticks = 1000
	for range ticks {
		for h.write(leader); refused < offered; refused++ {
			h.members[leader].Log().ReportSnapshot(lagging, raft.SnapshotFailure)
		}
	}
	if offered < 5 || offered > 25 {
		t.Errorf("%d snapshots were offered in %d ticks", offered, ticks)
	}
	h.hold = nil
	for i := 0; h.machines[lagging].restores == 0; i++ {
		if h.write(leader); i > ticks {
			t.Fatal("the follower stays behind")
		}
	}
}

// A leader whose store needs longer than an election timeout for each batch leads on. If the store hangs, the leader
// hands over, however few entries wait.
func TestLeadersStoreIsSlow(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	h.until("a leader", func() bool { return h.leader() != 0 })
	leader := h.leader()
	m := h.members[leader]
	electionTicks := m.l.opts.ElectionTicks
	m.l.props.maxTicks = uint64(3 * electionTicks)
	round := func(apply bool) {
		h.beat(leader)
		work(h.members[leader%3+1])
		work(h.members[(leader+1)%3+1])
		m.BeginSave()
		m.FinishSave()
		for apply && m.Apply() {
		}
	}
	for i := range 20 * electionTicks {
		m.Propose(uint64(i+1), payload(uint64(i+1), "value"))
		if round(i%(2*electionTicks) == 0); h.leader() != leader {
			t.Fatalf("it hands over after %d ticks", i)
		}
	}
	for i := 0; h.leader() == leader; i++ {
		if round(false); i > 4*electionTicks {
			t.Fatal("it still leads")
		}
	}
}
