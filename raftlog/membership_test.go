// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog/disk"
)

// A leader that removes itself steps down when the other members know of the removal. It does not campaign or lead
// again, and the others continue to accept writes.
func TestLeaderRemoved(t *testing.T) {
	c := newCluster(t)
	defer c.stopAll()
	want := make(map[uint64]string)
	c.fill(want, 100, 10)
	old := c.leader()
	c.change(raftpb.ConfChangeRemoveNode, old)
	eventually(t, "it steps down", func() bool { return !c.logs[old].Status().Lead })
	eventually(t, "another leads", func() bool {
		s := c.logs[old%3+1].Status()
		return s.Leader != 0 && s.Leader != old
	})
	term := c.logs[old].Status().Term
	second := c.logs[old%3+1].Leader()
	l := c.logs[second]
	for id := uint64(200); id < 220; id++ {
		mustPropose(t, l, id, "without it")
	}
	if s := c.logs[old].Status(); s.Lead || s.Term > l.Term() || s.Term > term+1 {
		t.Errorf("the removed member: %+v, was at term %d", s, term)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if _, err := c.logs[old].Propose(ctx, 300, payload(300, "by nobody")); err == nil {
		t.Error("a removed member's proposal was applied")
	}
	c.stop(old)
}

// Voters are added and removed while one of them lags, between one and five voters.
func TestVotersChangeWhileOneLags(t *testing.T) {
	c := newClusterOf(t, []uint64{1, 2, 3, 4, 5}, forgetful)
	defer c.stopAll()
	want := make(map[uint64]string)
	c.fill(want, 100, 10)
	lagging := c.leader()%5 + 1
	c.net.set(lagging, true)
	for _, id := range []uint64{1, 2, 3, 4, 5} {
		if id == lagging || id == c.leader() || len(c.logs) == 3 {
			continue
		}
		c.change(raftpb.ConfChangeRemoveNode, id)
		c.net.set(id, true)
		c.stop(id)
		c.fill(want, 200*id, 20)
	}
	c.change(raftpb.ConfChangeAddLearnerNode, 6)
	c.join(6)
	c.change(raftpb.ConfChangeAddNode, 6)
	c.fill(want, 5000, 20)
	c.net.set(lagging, false)
	c.equal(want)
	if n := len(c.logs[c.leader()].Progress()); n != 4 {
		t.Errorf("%d members, want 4", n)
	}
}

// A member that was isolated for many election timeouts does not disturb the leader when it returns.
func TestIsolatedMemberComesBack(t *testing.T) {
	c := newClusterOf(t, members, steady)
	defer c.stopAll()
	want := make(map[uint64]string)
	c.fill(want, 100, 10)
	leader := c.leader()
	term := c.logs[leader].Term()
	isolated := leader%3 + 1
	c.net.set(isolated, true)
	eventually(t, "it has no leader", func() bool { return c.logs[isolated].Leader() == 0 })
	c.fill(want, 200, 100)
	c.net.set(isolated, false)
	c.equal(want)
	if got := c.logs[leader].Status(); got.Term != term || !got.Lead {
		t.Errorf("the leader is disturbed: %+v, was at term %d", got, term)
	}
}

// Reads on the followers of an isolated leader wait for a new leader. No read is stale.
func TestReadsWhileLeaderIsCutOff(t *testing.T) {
	c := newCluster(t)
	defer c.stopAll()
	want := make(map[uint64]string)
	c.fill(want, 100, 10)
	old := c.leader()
	follower := old%3 + 1
	c.net.set(old, true)
	stale, cancel := context.WithCancel(testContext(t))
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := c.logs[old].ReadIndex(stale); !errors.Is(err, context.Canceled) {
			t.Errorf("the leader that is cut off allowed a read: %v", err)
		}
	})
	for id := uint64(200); id < 220; id++ {
		second := c.leader()
		mustPropose(t, c.logs[second], id, "newer")
		if err := c.logs[follower].ReadIndex(testContext(t)); err != nil {
			t.Fatal(err)
		}
		if c.machines[follower].value(id) != "newer" {
			t.Fatalf("a read does not see proposal %d", id)
		}
	}
	cancel()
	wg.Wait()
	c.net.set(old, false)
	if err := c.logs[old].ReadIndex(testContext(t)); err != nil {
		t.Error(err)
	}
	if c.machines[old].value(219) != "newer" {
		t.Error("a read on the old leader is stale")
	}
}

// A late answer to a question from before a restart does not confirm a newer read.
func TestReadIsNotConfirmedByAnEarlierRun(t *testing.T) {
	c := newClusterOf(t, members, steady) // the member must stay a follower
	defer c.stopAll()
	follower := c.leader()%3 + 1
	answers := make(chan *raftpb.Message, 1)
	c.net.setDrop(func(m *raftpb.Message) bool {
		if m.GetType() != raftpb.MsgReadIndexResp {
			return false
		}
		select {
		case answers <- proto.Clone(m).(*raftpb.Message):
		default:
		}
		return true
	})
	var reads sync.WaitGroup
	defer reads.Wait()
	read := func(l *Log) {
		reads.Go(func() {
			if err := l.ReadIndex(testContext(t)); !errors.Is(err, ErrStopped) {
				t.Errorf("read: %v, want %v", err, ErrStopped)
			}
		})
	}
	read(c.logs[follower])
	late := <-answers
	c.stop(follower)
	c.restart(follower)
	l := c.logs[follower]
	read(l)
	eventually(t, "it asks again", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return len(l.reads.contexts) > 0 })
	if err := l.Step(testContext(t), late); err != nil {
		t.Fatal(err)
	}
	c.stop(follower)
}

// A member that is leaving, or that is a learner, acknowledges a write before the only voter has applied it. A read at
// the voter waits for the write.
func TestReadsOfTheOnlyVoter(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		t.Run(fmt.Sprint("leaves=", leaves), func(t *testing.T) {
			founders := []uint64{1, 2}
			if !leaves {
				founders = founders[:1]
			}
			c := newClusterOf(t, founders, steady)
			defer c.stopAll()
			voter := c.leader()
			other := 3 - voter
			if !leaves {
				c.change(raftpb.ConfChangeAddLearnerNode, other)
				c.join(other)
			}
			l, m, gate := c.logs[voter], c.machines[voter], make(chan struct{})
			mustPropose(t, l, 1, "before")
			m.gate = gate
			var wg sync.WaitGroup
			defer wg.Wait()
			open := sync.OnceFunc(func() { close(gate) })
			defer open()
			wg.Go(func() {
				if _, err := l.Propose(testContext(t), 2, payload(2, "holds up the voter")); err != nil {
					t.Error(err)
				}
			})
			eventually(t, "it is being applied", func() bool {
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.committed.Load() > l.applied.Load() && len(l.applier.queue) == 0
			})
			if leaves {
				wg.Go(func() {
					cc := &raftpb.ConfChange{Id: new(c.nextID.Add(1)), Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &other}
					if err := l.ProposeConfChange(testContext(t), cc, l.Status()); err != nil {
						t.Error(err)
					}
				})
				eventually(t, "the removal is in the log", func() bool {
					l.mu.Lock()
					defer l.mu.Unlock()
					return l.lastIndex > l.applied.Load()+1
				})
			}
			mustPropose(t, c.logs[other], 3, "acknowledged")
			gate <- struct{}{}
			eventually(t, "it is the only voter", func() bool {
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.alone && m.value(2) != ""
			})
			ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
			defer cancel()
			if err := l.ReadIndex(ctx); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a read before the write is applied: %v, want %v", err, context.DeadlineExceeded)
			}
			open()
			if err := l.ReadIndex(testContext(t)); err != nil {
				t.Error(err)
			}
			if m.value(3) != "acknowledged" {
				t.Error("the read does not see the acknowledged write")
			}
		})
	}
}

// A learner does not claim to vote at any moment while the cluster's members change.
func TestLearnerWhileMembersChange(t *testing.T) {
	l := &Log{identity: disk.Identity{MemberID: 2}, removed: make(map[uint64]bool)}
	conf := &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}
	l.setConfLocked(conf, 1)
	changed := make(chan struct{})
	go func() {
		defer close(changed)
		for range 200_000 {
			l.setConfLocked(conf, 1)
		}
	}()
	claims := 0
	for running := true; running; {
		select {
		case <-changed:
			running = false
		default:
		}
		if !l.learner.Load() {
			claims++
		}
	}
	if claims > 0 {
		t.Errorf("it claimed to vote %d times", claims)
	}
}

// A follower whose store hangs takes a bounded number of entries, also after a restart. When the store works again, it
// gets the others.
func TestStoreHangs(t *testing.T) {
	const bound = 50
	c := newClusterOf(t, members, func(_ uint64, o *Options) { o.backlogEntries = bound })
	defer c.stopAll()
	want := make(map[uint64]string)
	c.fill(want, 100, 10)
	c.equal(want)
	bad := c.leader()%3 + 1
	hang := func() (end func()) {
		gate := make(chan struct{})
		c.machines[bad].gate = gate
		return sync.OnceFunc(func() { close(gate) })
	}
	write := func(first uint64) {
		t.Helper()
		c.fill(want, first, 200)
		l := c.logs[bad]
		l.mu.Lock()
		defer l.mu.Unlock()
		if n := l.lastIndex - l.applied.Load(); n > 2*bound {
			t.Errorf("%d entries wait to be applied, want about %d", n, bound)
		}
	}
	end := hang()
	defer func() { end() }()
	write(1000)

	go func(done <-chan struct{}, end func()) {
		<-done
		end() // a crash does not wait for the store
	}(c.logs[bad].Done(), end)
	c.crash(bad)
	c.machines[bad] = c.machines[bad].reopened()
	end = hang()
	c.start(bad)
	write(2000)
	end()
	c.equal(want)
}

// A leader whose store hangs hands over. The clients of the other members notice only a delay.
func TestLeadersStoreHangs(t *testing.T) {
	const bad = 1
	c := newClusterOf(t, members, func(id uint64, o *Options) {
		o.maxApplyGap = 20
		if id == bad {
			o.ProposalTimeout = time.Second
		}
	})
	defer c.stopAll()
	if leader := c.leader(); leader != bad {
		if err := c.logs[leader].TransferLeadership(testContext(t), bad); err != nil {
			t.Fatal(err)
		}
	}
	want := make(map[uint64]string)
	for id := uint64(100); id < 110; id++ {
		want[id] = "before"
		mustPropose(t, c.logs[bad+1], id, want[id])
	}
	c.equal(want)
	gate := make(chan struct{})
	open := sync.OnceFunc(func() { close(gate) })
	defer open()
	c.machines[bad].gate = gate
	for id := uint64(1000); id < 1100; id++ {
		want[id] = "by another"
		mustPropose(t, c.logs[bad%3+1], id, want[id])
	}
	if got := c.leader(); got == bad {
		t.Errorf("member %d still leads", bad)
	}
	open()
	c.equal(want)
}

// A disk returns errors under load for many election timeouts. On a follower, clients notice nothing. On the leader,
// another member takes over. No acknowledged write is lost, and the member catches up.
func TestDiskFailsForAWhile(t *testing.T) {
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("leader=", leads), func(t *testing.T) {
			c := newCluster(t)
			defer c.stopAll()
			bad := c.leader()
			if !leads {
				bad = bad%3 + 1
			}
			d := c.load(bad%3+1, (bad+1)%3+1)
			d.goesOn()
			s := c.storages[bad]
			s.set(func() { s.fault = func() error { return fmt.Errorf("test: %w", disk.ErrNotSaved) } })
			eventually(t, "its disk fails", func() bool { return c.logs[bad].Status().NoSpace })
			d.goesOn()
			eventually(t, "another leads", func() bool { return c.logs[bad%3+1].Leader() != bad })
			d.goesOn()
			s.set(func() { s.fault = nil })
			c.equal(d.end())
		})
	}
}

// A leader whose disk hangs under load transfers leadership. The others continue, and no acknowledged write is lost.
func TestDiskHangsUnderLoad(t *testing.T) {
	c := newCluster(t)
	defer c.stopAll()
	bad := c.leader()
	d := c.load(bad%3+1, (bad+1)%3+1)
	d.goesOn()
	s, gate := c.storages[bad], make(chan struct{})
	s.set(func() { s.gate = gate })
	start := time.Now()
	eventually(t, "another leads", func() bool { return c.logs[bad%3+1].Leader() != bad })
	t.Logf("handed over after %v; an election takes %v", time.Since(start), 10*c.logs[bad].opts.TickInterval)
	d.goesOn()
	close(gate)
	c.equal(d.end())
}

// Leadership goes to the requested member or to the best one. If no member is suitable, the transfer fails quickly and
// the leader stays.
func TestTransferLeadership(t *testing.T) {
	c := newCluster(t)
	defer c.stopAll()
	leader := c.leader()
	want := make(map[uint64]string)
	c.fill(want, 100, 10)
	behind, best := leader%3+1, (leader+1)%3+1
	c.net.set(behind, true)
	c.fill(want, 200, 10)
	if err := c.logs[leader].TransferLeadership(testContext(t), 0); err != nil {
		t.Error(err)
	}
	if got := c.leader(); got != best {
		t.Errorf("member %d leads, want %d", got, best)
	}
	for _, to := range []uint64{77, best} {
		if err := c.logs[best].TransferLeadership(testContext(t), to); !errors.Is(err, ErrNoLeader) {
			t.Errorf("transfer to %d: %v, want %v", to, err, ErrNoLeader)
		}
	}
	c.net.set(leader, true)
	if err := c.logs[best].TransferLeadership(testContext(t), 0); !errors.Is(err, ErrNoLeader) {
		t.Errorf("transfer to nobody: %v, want %v", err, ErrNoLeader)
	}
	c.net.set(leader, false)
	c.net.set(behind, false)
	c.equal(want)
}

// After the loss of the majority, one member can continue alone with its data, and others can join it.
func TestForceNewCluster(t *testing.T) {
	forced := false
	c := newClusterOf(t, members, func(id uint64, o *Options) {
		forgetful(id, o)
		o.ForceNewCluster = forced
	})
	defer c.stopAll()
	want := make(map[uint64]string)
	c.fill(want, 100, 25)
	c.equal(want)
	for _, id := range members {
		c.crash(id)
	}
	forced = true
	c.restart(2)
	eventually(t, "it is alone", func() bool {
		c.logs[2].mu.Lock()
		defer c.logs[2].mu.Unlock()
		return c.logs[2].alone && c.logs[2].Status().Lead
	})
	c.fill(want, 200, 25)
	c.equal(want)
	forced = false
	c.stop(2)
	c.restart(2)
	c.fill(want, 300, 5)
	c.equal(want)
	c.change(raftpb.ConfChangeAddLearnerNode, 4)
	c.join(4)
	c.change(raftpb.ConfChangeAddNode, 4)
	c.fill(want, 400, 5)
	c.equal(want)
}
