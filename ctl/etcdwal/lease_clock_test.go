// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/registry"
)

var start = time.Date(2026, time.March, 1, 14, 0, 0, 0, time.UTC)

// A position is the number of ticks since start, times maxWriters, and the number of its writer.
const (
	tick       = 100 * time.Millisecond
	ticks      = 3000
	maxWriters = 100
)

func trueTime(position int64) time.Time { return start.Add(time.Duration(position/maxWriters) * tick) }

type lease struct {
	namespace, name, holder, node string
	every                         int // ticks
}

// leasesOf returns those of a cluster whose control plane is on n0, and which has many operators on n1.
func leasesOf(nodes int) []lease {
	all := []lease{{"kube-system", "kube-scheduler", "n0_1", "n0", 20}, {"kube-system", "kube-controller-manager", "n0_2", "n0", 20}}
	for i := range nodes {
		name := fmt.Sprint("n", i)
		all = append(all, lease{"kube-node-lease", name, name, name, 100})
	}
	for i := range 5 {
		all = append(all, lease{"kube-system", fmt.Sprint("operator-", i), fmt.Sprint("pod-", i), "n1", 20})
	}
	return all
}

// clockOfLeases renews Leases. skew says how wrong a node's clock is at a tick, and whether the node runs.
func clockOfLeases(rng *rand.Rand, all []lease, skew func(node string, at int) (time.Duration, bool)) *LeaseClock {
	const text = `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"x"},"spec":{"holderIdentity":%q,"renewTime":%q}}`
	var r Renewals
	for _, i := range rng.Perm(len(all)) {
		l := all[i]
		for at := rng.IntN(l.every); at < ticks; at += l.every {
			position := int64(at*maxWriters + i + 1)
			if by, runs := skew(l.node, at); runs {
				k := registry.Key{Group: leases.Group, Resource: leases.Plural, Namespace: l.namespace, Name: l.name}
				r.Add(position, k, fmt.Appendf(nil, text, l.holder, trueTime(position).Add(by).Format(time.RFC3339Nano)))
			}
		}
	}
	return r.Clock()
}

// wantBounds checks that the clock is never wrong, and that it is as exact as width between the first and the last
// renewals.
func wantBounds(t *testing.T, c *LeaseClock, width time.Duration) {
	t.Helper()
	const last = ticks * maxWriters
	for position := int64(0); position < last; position += maxWriters {
		at := trueTime(position)
		low, high := c.PositionsAt(at, last)
		shown := c.TimeOf(position)
		isEarly := !shown.IsZero() && shown.Before(at)
		isWrong := trueTime(low).After(at) || high < position || isEarly
		isInside := position > 200*maxWriters && position < last-200*maxWriters
		isWide := isInside && trueTime(high).Sub(trueTime(low)) > width
		if isWrong || isWide || shown.Sub(at) > width {
			t.Fatalf("a write at %v is shown at %v, and its time means %v to %v", at, shown, trueTime(low), trueTime(high))
		}
	}
}

func TestOneWrongClock(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 1))
		nodes := []int{2, 3, 5, 40}[seed%4]
		wrong := "n1"
		width := 2 * time.Second
		if nodes > 2 && rng.IntN(2) == 0 {
			wrong = "n0"
			width = 10 * time.Second
		}
		by := []time.Duration{15 * time.Second, time.Hour, 50 * 365 * 24 * time.Hour}[rng.IntN(3)] * time.Duration(1-2*rng.IntN(2))
		from := rng.IntN(2) * rng.IntN(ticks)
		until := ticks - rng.IntN(2)*rng.IntN(ticks-from)
		t.Run(fmt.Sprintf("%s of %d by %v from %d until %d", wrong, nodes, by, from, until), func(t *testing.T) {
			c := clockOfLeases(rng, leasesOf(nodes), func(node string, at int) (time.Duration, bool) {
				if node == wrong && from <= at && at < until {
					return by, true
				}
				return 0, true
			})
			wantBounds(t, c, width)
			if until-from == ticks && nodes < maxLeases && !strings.Contains(c.Warning, "of "+wrong+", so") {
				t.Errorf("the warning is %q", c.Warning)
			}
		})
	}
}

func TestNodesAreSwitchedOff(t *testing.T) {
	c := clockOfLeases(rand.New(rand.NewPCG(1, 1)), leasesOf(6), func(node string, at int) (time.Duration, bool) { return 0, node == "n0" || at < 1000 })
	wantBounds(t, c, time.Minute)
	if c.Warning != "" {
		t.Error(c.Warning)
	}
}

func TestUndecidedClocks(t *testing.T) {
	kubelets := leasesOf(2)[2:4]
	c := clockOfLeases(rand.New(rand.NewPCG(1, 1)), kubelets, func(node string, _ int) (time.Duration, bool) {
		return map[string]time.Duration{"n1": time.Hour}[node], true
	})
	if !c.End().IsZero() {
		t.Errorf("two nodes that contradict each other give the time %v", c.End())
	}
}

// TestOnlyClockGoesBack has times that were passed twice. They may mean either.
func TestOnlyClockGoesBack(t *testing.T) {
	c := clockOfLeases(rand.New(rand.NewPCG(1, 1)), leasesOf(1), func(_ string, at int) (time.Duration, bool) {
		return -time.Duration(at/1500) * time.Minute, true
	})
	low, high := c.PositionsAt(start.Add(2*time.Minute), ticks*maxWriters)
	if trueTime(low).After(start.Add(2*time.Minute)) || trueTime(high).Before(start.Add(3*time.Minute)) {
		t.Errorf("the time means %v to %v", trueTime(low), trueTime(high))
	}
}
