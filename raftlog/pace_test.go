// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/raftlog/pacing"
)

// TestGroupLeaves has two deferrable proposals wait while the clock stands still, and ends their wait in each way.
func TestGroupLeaves(t *testing.T) {
	for how, entries := range map[string]int{"in time": 2, "with another proposal": 3, "at a stop": 2} {
		t.Run(how, func(t *testing.T) {
			clock := clockwork.NewFakeClock()
			l, s, _ := openGated(t, func(o *Options) {
				o.Clock = clock
				o.Pacing = true
				o.Deferrable = func(data []byte) bool { return bytes.HasSuffix(data, []byte("beat")) }
			})
			close(s.gate)
			for id := range uint64(300) {
				mustPropose(t, l, 100+id, "beat")
			}
			clock.Advance(3 * time.Second)
			mustPropose(t, l, 99, "beat") // ends the pause
			s.set(func() { s.saves = nil })

			var proposers sync.WaitGroup
			for _, id := range []uint64{1, 2} {
				proposers.Go(func() { mustPropose(t, l, id, "beat") })
			}
			eventually(t, "both wait", func() bool { return l.props.pending() == 2 })
			if err := l.ReadIndex(testContext(t)); err != nil {
				t.Errorf("a read beside them: %v", err)
			}
			stopped := make(chan error, 1)
			stop := sync.OnceFunc(func() {
				go func() { stopped <- l.Stop(testContext(t)) }()
			})
			switch how {
			case "in time":
				clock.Advance(pacing.MaxGather)
			case "with another proposal":
				mustPropose(t, l, 3, "pod")
			default:
				stop()
			}
			proposers.Wait()
			stop()
			eventually(t, "the stop, which polls", func() bool {
				clock.Advance(time.Millisecond)
				return len(stopped) > 0
			})
			if err := <-stopped; err != nil {
				t.Fatal(err)
			}
			if !slices.Contains(s.saves, entries) {
				t.Errorf("saves have %v entries, want one with %d", s.saves, entries)
			}
		})
	}
}

func TestLargeProposalWaitsOutsideLog(t *testing.T) {
	var restamped atomic.Int64
	l, s, m := openGated(t, func(o *Options) {
		o.Restamp = func([]byte, time.Time) { restamped.Add(1) }
		o.Pacing = true
		o.ProposalTimeout = time.Minute
	})
	large := strings.Repeat("x", 1<<20)
	want := make(map[uint64]string)
	var proposers sync.WaitGroup
	propose := func(id uint64, value string) {
		want[id] = value
		proposers.Go(func() { mustPropose(t, l, id, value) })
	}
	for id := range uint64(3) {
		propose(1+id, large)
	}
	eventually(t, "the third waits", func() bool { return l.DelayedBytes() > 0 && l.props.pending() == 2 })
	propose(6, "small")
	eventually(t, "a small one overtakes it", func() bool { return l.props.pending() == 3 })

	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := l.ProposeTogether(ctx, Proposal{ID: 7, Data: payload(7, large)})
	// A busy machine may miss the moment before the deadline.
	if !errors.Is(err, ErrNoRoom) && !errors.Is(err, ErrNotProposed) {
		t.Errorf("a proposal without room: %v", err)
	}
	close(s.gate)
	proposers.Wait()
	mustStop(t, l)
	m.has(t, want)
	if m.value(7) != "" {
		t.Error("the refused proposal is applied")
	}
	if got := restamped.Load(); got != 2 {
		t.Errorf("%d proposals got a new time, want the two that have waited", got)
	}
}
