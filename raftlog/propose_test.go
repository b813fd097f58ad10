// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// openGated opens the log of a leader. Its saves wait for the gate of the returned storage.
func openGated(t *testing.T, change func(*Options)) (*Log, *testStorage, *machine) {
	t.Helper()
	opts := soloOptions(t.TempDir())
	s, m := newTestStorage(opts.DataDir), newMachine()
	opts.Storage = s
	if change != nil {
		change(&opts)
	}
	l := mustOpen(t, opts, m)
	if err := l.ReadIndex(testContext(t)); err != nil {
		t.Fatal(err)
	}
	s.set(func() { s.gate, s.saves = make(chan struct{}), nil })
	return l, s, m
}

// All proposals that arrive during a sync become the next batch.
func TestProposalsAreBatched(t *testing.T) {
	l, s, m := openGated(t, nil)
	const n = 200
	var wg sync.WaitGroup
	want := make(map[uint64]string)
	propose := func(id uint64) {
		want[id] = fmt.Sprint("value ", id)
		wg.Go(func() {
			if got, err := l.Propose(testContext(t), id, payload(id, fmt.Sprint("value ", id))); err != nil || got != fmt.Sprintf("value %d!", id) {
				t.Errorf("propose %d: %v, %v", id, got, err)
			}
		})
	}
	propose(1)
	eventually(t, "the first is being saved", func() bool { return l.props.queued() == 0 && l.props.pending() == 1 })
	for id := uint64(2); id <= n; id++ {
		propose(id)
	}
	eventually(t, "the others wait", func() bool { return l.props.queued() == n-1 })
	close(s.gate)
	wg.Wait()
	mustStop(t, l)
	m.has(t, want)
	if !slices.Equal(s.saves[:2], []int{1, n - 1}) {
		t.Errorf("saves have %v entries, want 1 and then %d", s.saves, n-1)
	}
}

func TestBatchIsBounded(t *testing.T) {
	for _, bound := range []func(*Options){
		func(o *Options) { o.MaxBatchEntries = 4 },
		func(o *Options) { o.maxBatchBytes = 4*108 + 50 },
	} {
		l, s, _ := openGated(t, bound)
		var wg sync.WaitGroup
		propose := func(id uint64) {
			wg.Go(func() {
				if _, err := l.Propose(testContext(t), id, payload(id, string(make([]byte, 100)))); err != nil {
					t.Error(err)
				}
			})
		}
		propose(1)
		eventually(t, "the first is being saved", func() bool { return l.props.queued() == 0 && l.props.pending() == 1 })
		for id := uint64(2); id <= 11; id++ {
			propose(id)
		}
		eventually(t, "the others wait", func() bool { return l.props.queued() == 10 })
		close(s.gate)
		wg.Wait()
		mustStop(t, l)
		if got := s.saves[:4]; !slices.Equal(got, []int{1, 4, 4, 2}) {
			t.Errorf("saves have %v entries, want 1 4 4 2", got)
		}
	}
}

// A proposal whose context ends returns an error. If it is not in the log yet, it will never be applied; otherwise its
// result is unknown.
func TestProposeCancelled(t *testing.T) {
	l, s, m := openGated(t, nil)
	inLog, cancelInLog := context.WithCancel(testContext(t))
	queued, cancelQueued := context.WithCancel(testContext(t))
	errs := make([]error, 2)
	var wg sync.WaitGroup
	// The first proposer saves its own proposal, so it can't return before the save ends. The second proposal is saved
	// with it or later.
	wg.Go(func() { _, errs[0] = l.Propose(inLog, 1, payload(1, "in the log")) })
	eventually(t, "the first is being saved", func() bool { return l.props.queued() == 0 && l.props.pending() == 1 })
	wg.Go(func() { _, errs[1] = l.Propose(queued, 2, payload(2, "queued")) })
	eventually(t, "the second waits", func() bool { return l.props.queued() == 1 })
	cancelQueued()
	eventually(t, "the second is gone", func() bool { return l.props.queued() == 0 })
	cancelInLog()
	close(s.gate)
	wg.Wait()
	if !errors.Is(errs[1], context.Canceled) {
		t.Errorf("queued proposal: %v, want %v", errs[1], context.Canceled)
	}
	if errs[0] != nil && !errors.Is(errs[0], context.Canceled) {
		t.Errorf("proposal in the log: %v, want nil or %v", errs[0], context.Canceled)
	}
	mustStop(t, l)
	m.has(t, map[uint64]string{1: "in the log"})
	if _, err := l.Propose(testContext(t), 3, payload(3, "late")); !errors.Is(err, ErrStopped) {
		t.Errorf("propose after stop: %v, want %v", err, ErrStopped)
	}
}

// A proposal whose time is up returns an error, and leaves the queue.
func TestProposalTimeout(t *testing.T) {
	l, s, m := openGated(t, func(o *Options) { o.ProposalTimeout, o.TickInterval = 100*time.Millisecond, 10*time.Millisecond })
	var saved sync.WaitGroup
	saved.Go(func() { // like TestProposeCancelled's first proposer
		if _, err := l.Propose(testContext(t), 1, payload(1, "in the log")); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("proposal in the log: %v", err)
		}
	})
	eventually(t, "the first is being saved", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.writer.saving > 0
	})
	if _, err := l.Propose(testContext(t), 2, payload(2, "queued")); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("queued proposal: %v, want %v", err, context.DeadlineExceeded)
	}
	if n := l.props.queued(); n != 0 {
		t.Errorf("%d proposals are queued, want 0", n)
	}
	close(s.gate)
	saved.Wait()
	mustStop(t, l)
	m.has(t, map[uint64]string{1: "in the log"})
}

func TestProposeLimits(t *testing.T) {
	var failed []error
	var mu sync.Mutex
	l, s, _ := openGated(t, func(o *Options) {
		o.maxPendingProposals = 2
		o.Events.ProposalFailed = func(err error) {
			mu.Lock()
			failed = append(failed, err)
			mu.Unlock()
		}
	})
	ctx := testContext(t)
	var wg sync.WaitGroup
	for id := uint64(1); id <= 3; id++ {
		wg.Go(func() {
			if _, err := l.Propose(ctx, id, payload(id, "fits")); err != nil {
				t.Error(err)
			}
		})
		eventually(t, "it is on its way", func() bool { return l.props.pending() == int(id) && l.props.queued() == int(id)-1 })
	}
	for _, c := range []struct {
		id   uint64
		data []byte
		want error
	}{
		{4, payload(4, "too many"), ErrTooManyRequests},
		{0, payload(0, "no id"), nil},
		{5, nil, nil},
	} {
		if _, err := l.Propose(ctx, c.id, c.data); err == nil || c.want != nil && !errors.Is(err, c.want) {
			t.Errorf("propose %d with %d bytes: %v, want %v", c.id, len(c.data), err, c.want)
		}
	}
	close(s.gate)
	wg.Wait()
	mustStop(t, l)
	if len(failed) != 3 {
		t.Errorf("%d failures told, want 3: %v", len(failed), failed)
	}
}

func TestDuplicateID(t *testing.T) {
	l, s, _ := openGated(t, nil)
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := l.Propose(testContext(t), 7, payload(7, "first")); err != nil {
			t.Error(err)
		}
	})
	eventually(t, "the first is on its way", func() bool { return l.props.pending() == 1 })
	if _, err := l.Propose(testContext(t), 7, payload(7, "second")); !errors.Is(err, ErrDuplicateID) {
		t.Errorf("second: %v, want %v", err, ErrDuplicateID)
	}
	close(s.gate)
	wg.Wait()
	mustStop(t, l)
}

// An urgent proposal waits neither behind others nor for the bound on pending proposals.
func TestUrgentProposals(t *testing.T) {
	isUrgent := func(data []byte) bool { return bytes.HasSuffix(data, []byte("urgent")) }
	l, s, m := openGated(t, func(o *Options) { o.maxPendingProposals, o.Urgent = 3, isUrgent })
	var wg sync.WaitGroup
	propose := func(id uint64, value string) {
		wg.Go(func() {
			if _, err := l.Propose(testContext(t), id, payload(id, value)); err != nil {
				t.Error(err)
			}
		})
	}
	propose(1, "first")
	eventually(t, "the first is being saved", func() bool { return l.props.queued() == 0 && l.props.pending() == 1 })
	for i, value := range []string{"one", "two", "three", "urgent", "urgent", "urgent"} {
		propose(uint64(i+2), value)
		eventually(t, "it waits", func() bool { return l.props.queued() == i+1 })
	}
	for _, value := range []string{"four", "urgent"} {
		if _, err := l.Propose(testContext(t), 9, payload(9, value)); !errors.Is(err, ErrTooManyRequests) {
			t.Errorf("%s, with the queue full: %v, want %v", value, err, ErrTooManyRequests)
		}
	}
	close(s.gate)
	wg.Wait()
	mustStop(t, l)
	if want := []uint64{1, 5, 6, 7, 2, 3, 4}; !slices.Equal(m.order, want) {
		t.Errorf("the proposals were applied as %v, want %v", m.order, want)
	}
}

// The number of committed entries that are not applied is bounded. Beyond the bound, proposals are refused.
func TestApplyGap(t *testing.T) {
	opts, m := soloOptions(t.TempDir()), newMachine()
	opts.maxApplyGap = 3
	m.gate = make(chan struct{})
	l := mustOpen(t, opts, m)
	eventually(t, "it leads", func() bool { return l.Status().Lead })
	ctx := testContext(t)
	var wg sync.WaitGroup
	refused := 0
	for id := uint64(1); refused == 0; id++ {
		if l.Status().CommitIndex > l.Status().AppliedIndex+opts.maxApplyGap {
			if _, err := l.Propose(ctx, id, payload(id, "too many")); !errors.Is(err, ErrTooManyRequests) {
				t.Fatalf("propose beyond the gap: %v, want %v", err, ErrTooManyRequests)
			}
			refused++
			break
		}
		commit := l.Status().CommitIndex
		wg.Go(func() {
			if _, err := l.Propose(ctx, id, payload(id, "fits")); err != nil {
				t.Error(err)
			}
		})
		eventually(t, "it is committed", func() bool { return l.Status().CommitIndex > commit })
	}
	close(m.gate)
	wg.Wait()
	mustPropose(t, l, 100, "fits again")
	mustStop(t, l)
}

// Many clients propose with random deadlines. Every result is right, and no refused proposal is applied.
func TestProposeConcurrently(t *testing.T) {
	opts, m := soloOptions(t.TempDir()), newMachine()
	l := mustOpen(t, opts, m)
	var wg sync.WaitGroup
	var mu sync.Mutex
	sure, maybe := make(map[uint64]string), make(map[uint64]string)
	for client := range 20 {
		rng := rand.New(rand.NewPCG(1, uint64(client)))
		wg.Go(func() {
			for i := range 100 {
				id, value := uint64(client*1000+i+1), fmt.Sprint(client, " ", i)
				ctx, cancel := context.WithCancel(testContext(t))
				if rng.IntN(10) == 0 {
					go cancel()
				}
				got, err := l.Propose(ctx, id, payload(id, value))
				cancel()
				mu.Lock()
				switch {
				case err == nil && got == value+"!":
					sure[id] = value
				case errors.Is(err, context.Canceled):
					maybe[id] = value
				default:
					t.Errorf("propose %d: %v, %v", id, got, err)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	mustStop(t, l)
	for id, v := range m.values {
		if maybe[id] == v {
			sure[id] = v
		}
	}
	m.has(t, sure)
	if l.Status().PendingProposals != 0 {
		t.Errorf("%d proposals are still pending", l.Status().PendingProposals)
	}
}

func TestConfChange(t *testing.T) {
	dir, m := t.TempDir(), newMachine()
	l := mustOpen(t, soloOptions(dir), m)
	ctx := testContext(t)
	learner := &raftpb.ConfChange{
		Id: new(uint64(9)), Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: new(uint64(0xb2)), Context: []byte("context"),
	}
	if err := l.ReadIndex(ctx); err != nil { // a change does not survive the election after the start
		t.Fatal(err)
	}
	if err := l.ProposeConfChange(ctx, learner, l.Status()); err != nil {
		t.Fatal(err)
	}
	m.refuse = errors.New("no such member")
	refused := &raftpb.ConfChange{Id: new(uint64(10)), Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: new(uint64(0xb3))}
	// The first proposer gets its result a moment before raft knows that the change is applied.
	var err error
	eventually(t, "the first change is no longer pending", func() bool {
		err = l.ProposeConfChange(ctx, refused, l.Status())
		return !errors.Is(err, ErrConfChangePending)
	})
	if !errors.Is(err, m.refuse) {
		t.Errorf("refused change: %v, want %v", err, m.refuse)
	}
	mustPropose(t, l, 1, "after")
	mustStop(t, l)

	if len(m.changes) != 2 {
		t.Fatalf("%d changes applied, want the founding one and the learner's", len(m.changes))
	}
	if c := m.changes[0]; c.Index != 1 || string(c.Context) != `{"name":"solo"}` || c.Changes[0].GetNodeId() != testMember {
		t.Errorf("founding change: %+v", c)
	}
	if c := m.changes[1]; c.ID != 9 || string(c.Context) != "context" || c.Changes[0].GetType() != raftpb.ConfChangeAddLearnerNode {
		t.Errorf("learner's change: %+v", c)
	}

	// After a restart, the configuration comes from the state machine and not from the log.
	m = m.reopened()
	l = mustOpen(t, soloOptions(dir), m)
	mustPropose(t, l, 2, "after restart")
	if got := l.conf.GetLearners(); !slices.Equal(got, []uint64{0xb2}) {
		t.Errorf("learners after restart: %x", got)
	}
	if len(m.changes) != 0 {
		t.Errorf("%d changes applied again", len(m.changes))
	}
	mustStop(t, l)
}

const panicEnv = "KEELSON_TEST_PANIC_IN"

// TestPanicEndsProcess has another process apply an entry in a goroutine of net/http, which recovers panics. The state
// machine panics.
func TestPanicEndsProcess(t *testing.T) {
	if dir := os.Getenv(panicEnv); dir != "" {
		panicInHandler(t, dir)
		os.Exit(0)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(testContext(t), self, "-test.run=^TestPanicEndsProcess$")
	cmd.Env = append(os.Environ(), panicEnv+"="+t.TempDir())
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "proposal 1 applied twice") {
		t.Errorf("the process ended with %v and the output %q", err, out)
	}
}

func panicInHandler(t *testing.T, dir string) {
	l := mustOpen(t, soloOptions(dir), newMachine())
	mustPropose(t, l, 1, "a")
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		_, _ = l.Propose(testContext(t), 1, payload(1, "b"))
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Start()
	if resp, err := http.Get(server.URL); err == nil {
		_ = resp.Body.Close()
	}
}
