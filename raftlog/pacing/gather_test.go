// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pacing

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const simulated = 2 * time.Minute

// gatherer does for a Gathering what the log does, in simulated time.
type gatherer struct {
	Gathering
	arrivals []time.Duration // to come, in order
	group    []time.Duration
	// next returns the time from a proposal's departure until its client sends another one. nil: it sends none.
	next func() time.Duration

	waits  []time.Duration // of each proposal
	groups int
}

func at(d time.Duration) time.Time { return time.Unix(1e9, 0).Add(d) }

func (g *gatherer) run() {
	for len(g.arrivals)+len(g.group) > 0 {
		if len(g.group) > 0 {
			due := g.group[0] + MaxGather
			if len(g.arrivals) == 0 || g.arrivals[0] > due {
				g.depart(due)
				continue
			}
		}
		now := g.arrivals[0]
		g.arrivals = g.arrivals[1:]
		g.group = append(g.group, now)
		if !g.Join(at(now)) {
			g.depart(now)
		}
	}
	slices.Sort(g.waits)
}

func (g *gatherer) depart(now time.Duration) {
	if g.Size() > 0 {
		g.Close(at(now))
	}
	for _, arrived := range g.group {
		g.waits = append(g.waits, now-arrived)
		if g.next != nil && now < simulated {
			again := now + g.next()
			i, _ := slices.BinarySearch(g.arrivals, again)
			g.arrivals = slices.Insert(g.arrivals, i, again)
		}
	}
	g.group = nil
	g.groups++
}

// kubelets simulates independent clients with so many proposals a second in all.
func kubelets(perSecond int) *gatherer {
	rng := rand.New(rand.NewPCG(1, 2))
	g := new(gatherer)
	for range perSecond * int(simulated.Seconds()) {
		g.arrivals = append(g.arrivals, time.Duration(rng.Int64N(int64(simulated))))
	}
	slices.Sort(g.arrivals)
	g.run()
	return g
}

func TestManyKubeletsShare(t *testing.T) {
	for perSecond, want := range map[int]int{170: 3, 500: 8} {
		if g := kubelets(perSecond); len(g.waits) < want*g.groups {
			t.Errorf("%d a second: %d proposals in %d groups, want %d in each", perSecond, len(g.waits), g.groups, want)
		}
	}
}

func TestFewKubeletsNeverWait(t *testing.T) {
	for _, perSecond := range []int{1, 10, 50} {
		if longest := slices.Max(kubelets(perSecond).waits); longest > 0 {
			t.Errorf("%d a second: a wait of %v", perSecond, longest)
		}
	}
}

func TestWorkersKeepTheirRate(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for _, workers := range []int{1, 2, 4, 15, 16, 17, 40, 100} {
		for _, roundTrip := range []time.Duration{4 * time.Millisecond, 12 * time.Millisecond} {
			g := &gatherer{arrivals: make([]time.Duration, workers)}
			g.next = func() time.Duration { return roundTrip*9/10 + time.Duration(rng.Int64N(int64(roundTrip/5))) }
			g.run()
			if unhindered := workers * int(simulated/roundTrip); len(g.waits) < unhindered*9/10 {
				t.Errorf("%d workers with round trips of %v: %d of %d proposals", workers, roundTrip, len(g.waits), unhindered)
			}
		}
	}
}
