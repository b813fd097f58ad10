// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"context"
	"errors"
	"slices"
	"testing"
)

// TestReadEvents has a read wait for a leader, and then for the leader's answer, which alone is slow. A client that
// gives up is no failure.
func TestReadEvents(t *testing.T) {
	h := newHand(t, 1)
	defer h.end()
	l := h.members[1].l
	slow, failed := 0, 0
	l.opts.Events.ReadIndexSlow = func() { slow++ }
	l.opts.Events.ReadIndexFailed = func(error) { failed++ }
	h.members[1].ReadIndex()
	for want, leader := range []uint64{0, 2} {
		l.leader.Store(leader)
		l.mu.Lock()
		for range readRetryTime / l.opts.TickInterval {
			l.reads.tickLocked(l)
		}
		l.mu.Unlock()
		if slow != want {
			t.Errorf("with the leader %d, %d reads are slow, want %d", leader, slow, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.ReadIndex(ctx); !errors.Is(err, context.Canceled) || failed != 0 {
		t.Errorf("the cancelled read ends with %v, and %d failures are counted", err, failed)
	}
}

// The reads that begin while a confirmation is awaited share the next one.
func TestReadsAreBatched(t *testing.T) {
	smallSegments(t, 64<<10)
	h := newHand(t, 1)
	defer h.end()
	ids := h.settled()
	leader, follower := ids[0], h.members[ids[1]]
	start := follower.l.reads.seq
	var reads []<-chan error
	for range 100 {
		reads = append(reads, follower.ReadIndex())
	}
	finished := func(read <-chan error) bool { return len(read) > 0 }
	if slices.ContainsFunc(reads, finished) {
		t.Error("a follower allowed a read without its leader")
	}
	for range 10 { // the follower's clock stands still, so it repeats no question
		h.write(leader)
	}
	for i, read := range reads {
		if !finished(read) {
			t.Fatalf("read %d still waits", i)
		}
		if err := <-read; err != nil {
			t.Error(err)
		}
	}
	if asked := follower.l.reads.seq - start; asked != 2 {
		t.Errorf("%d reads took %d questions, want 2", len(reads), asked)
	}
}
