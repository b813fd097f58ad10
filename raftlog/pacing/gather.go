// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pacing

import "time"

const (
	// MaxGather is how long a group stays open. With a late timer, that is 30 ms.
	MaxGather = 28 * time.Millisecond
	// fullGroup is the size beyond which a group saves little more.
	fullGroup = 16
	// Gathering begins after a period of minPause in which minRate proposals a second have come: two for each group.
	minPause = 3 * time.Second
	minRate  = 75
	// maxCredit outlasts the bad luck of independent clients. A single client uses it up in 0.6 s.
	maxCredit = 200 * time.Millisecond
)

// Gathering decides whether a deferrable proposal waits in a group for others. The zero value is paused. Its caller
// has the lock, the clock and the proposals.
type Gathering struct {
	active bool
	credit time.Duration // while active

	pausedAt time.Time
	arrivals int // since then

	opened time.Time
	size   int           // of the open group; 0: none is open
	joined time.Duration // sum of the times from its opening to each arrival
}

// Size returns the number of proposals in the open group.
func (g *Gathering) Size() int { return g.size }

// Join adds a proposal to the group, unless gathering is paused. It says whether the group is to wait. If so, the
// caller must Close it within MaxGather of its first proposal, and otherwise at once.
func (g *Gathering) Join(now time.Time) (waits bool) {
	if !g.active {
		g.countPaused(now)
		return false
	}
	if g.size == 0 {
		g.opened = now
	}
	g.size++
	g.joined += now.Sub(g.opened)
	return g.size < fullGroup
}

// countPaused ends the pause if enough proposals come.
func (g *Gathering) countPaused(now time.Time) {
	g.arrivals++
	paused := now.Sub(g.pausedAt)
	if paused >= minPause {
		*g = Gathering{active: float64(g.arrivals) >= minRate*paused.Seconds(), pausedAt: now}
	}
}

// Close ends the open group, and returns how long that was open.
//
// Independent clients join a group at any time: on average, after half of it. Clients that wait for their last answer
// join at its beginning, and so does a proposal that stays alone. So an arrival after the first third earns credit, an
// earlier one costs some, and gathering pauses when none is left.
func (g *Gathering) Close(now time.Time) time.Duration {
	open := now.Sub(g.opened)
	span := min(open, MaxGather)
	if g.size >= fullGroup {
		span = MaxGather // no cluster has the nodes to fill a group in a few ms, but a few dozen workers do
	}
	earned := g.joined - time.Duration(g.size)*span/3
	credit := min(g.credit+earned, maxCredit)
	*g = Gathering{active: credit >= 0, credit: credit, pausedAt: now}
	return open
}
