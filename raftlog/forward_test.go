// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// waitDeferred waits until a leader defers a forwarded message, and for some ticks more. It returns the last index.
func waitDeferred(t *testing.T, l *Log) uint64 {
	t.Helper()
	state := func() (deferred int, last uint64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.inbox.deferred), l.lastIndex
	}
	eventually(t, "a change waits", func() bool { deferred, _ := state(); return deferred == 1 })
	<-time.After(3 * l.opts.TickInterval)
	_, last := state()
	return last
}

// A forwarded change of membership waits while the leader has not applied the one before, which the follower has
// applied. It does not add empty entries to the log.
func TestForwardedChangeWaits(t *testing.T) {
	c := newClusterOf(t, members, steady)
	defer c.stopAll()
	leader := c.leader()
	l, follower := c.logs[leader], c.logs[leader%3+1]
	mustPropose(t, l, 1, "before")
	gate := make(chan struct{})
	c.machines[leader].set(func(m *machine) { m.gate = gate })
	mustPropose(t, follower, 2, "holds up the leader")
	if err := <-addLearner(t, follower, 4); err != nil {
		t.Fatal(err)
	}
	want := follower.Status().AppliedIndex
	second := addLearner(t, follower, 5)
	if last := waitDeferred(t, l); last != want {
		t.Errorf("the leader's log ends at %d, want %d", last, want)
	}
	close(gate)
	if err := <-second; err != nil {
		t.Error(err)
	}
}

// A change of membership is refused if another one was committed since it was requested: both may be safe only one at a
// time.
func TestChangesAtOnce(t *testing.T) {
	c := newClusterOf(t, members, steady)
	defer c.stopAll()
	leader := c.leader()
	l, follower := c.logs[leader], c.logs[leader%3+1]
	mustPropose(t, l, 1, "before")
	// The leader gets messages of the others, but nothing is committed.
	c.net.setDrop(func(m *raftpb.Message) bool { return m.GetTo() == leader && m.GetType() == raftpb.MsgAppResp })
	first := addLearner(t, l, 4)
	eventually(t, "the first is given to raft", func() bool { return l.props.pending() == 1 && l.props.queued() == 0 })
	second := addLearner(t, follower, 5)
	waitDeferred(t, l)
	c.net.setDrop(nil)
	if err := <-first; err != nil {
		t.Error(err)
	}
	if err := <-second; !errors.Is(err, ErrConfChangePending) {
		t.Errorf("the second: %v, want %v", err, ErrConfChangePending)
	}
	eventually(t, "the follower can try again", func() bool { return <-addLearner(t, follower, 5) == nil })
}

// The number of forwarded proposals that wait at a leader is bounded, even for small proposals.
func TestDeferredIsBounded(t *testing.T) {
	l := &Log{opts: Options{maxPendingProposals: 10, maxPendingBytes: 1000, BacklogBytes: 1000}}
	for _, c := range []struct{ bytes, want int }{{1, 5}, {300, 1}} {
		l.inbox.deferred, l.inbox.count, l.inbox.bytes = nil, 0, 0
		data := make([]byte, c.bytes)
		for range 20 {
			l.inbox.deferLocked(&raftpb.Message{Entries: []*raftpb.Entry{{Data: data}, {Data: data}}}, 0, &l.opts)
		}
		if n := len(l.inbox.deferred); n != c.want {
			t.Errorf("%d messages of %d bytes wait, want %d", n, 2*c.bytes, c.want)
		}
	}
}

// keptLink is a Transport that keeps its messages, as one does whose peer is lost.
type keptLink struct {
	handLink
	kept *[]*raftpb.Message
}

func (k keptLink) Send(messages []*raftpb.Message) {
	*k.kept = append(*k.kept, messages...)
	k.handLink.Send(messages)
}

// A proposer may reuse its data after a success. Neither the log nor a message may change then.
func TestDataIsFreeAfterSuccess(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	var kept []*raftpb.Message
	for id, m := range h.members {
		m.l.opts.Transport = keptLink{handLink{h, id}, &kept}
	}
	h.until("a leader", func() bool { return h.leader() != 0 })
	for _, id := range members {
		data := payload(id, "value")
		outcome := h.members[id].Propose(id, data)
		h.until("a result", func() bool { return len(outcome) > 0 })
		if o := <-outcome; o.Err != nil {
			t.Fatal(o.Err)
		}
		copy(data, "reused")
	}
	carried := make(map[raftpb.MessageType]int)
	for _, m := range kept {
		for _, e := range m.GetEntries() {
			carried[m.GetType()]++
			if bytes.HasPrefix(e.GetData(), []byte("reused")) {
				t.Errorf("a %v has the proposer's bytes", m.GetType())
			}
		}
	}
	if carried[raftpb.MsgProp] < 2 || carried[raftpb.MsgApp] < 3 {
		t.Errorf("entries in messages: %v", carried)
	}
}
