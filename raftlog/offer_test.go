// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import "testing"

// TestOfferEndsOwnSnapshot has a follower wait for its state machine in a snapshot of its own, as it does while its
// files are copied. It must install the leader's snapshot all the same, and make snapshots again afterwards.
func TestOfferEndsOwnSnapshot(t *testing.T) {
	c := newClusterOf(t, members, forgetful)
	defer c.stopAll()
	lagging := c.leader()%3 + 1
	follower := c.machines[lagging]
	want := make(map[uint64]string)
	fillUntilPersist := func() {
		before := 0
		now := 0
		follower.set(func(m *machine) { before = m.persists })
		eventually(t, "the follower begins a snapshot", func() bool {
			c.fill(want, 100+uint64(len(want)), 1)
			c.equal(want)
			follower.set(func(m *machine) { now = m.persists })
			return now > before
		})
	}
	follower.set(func(m *machine) { m.persistHangs = true })
	fillUntilPersist()
	c.isolate(lagging, want)
	c.fill(want, 100+uint64(len(want)), 50)
	restores := follower.restoreCount()
	c.net.set(lagging, false)
	c.equal(want)
	if follower.restoreCount() == restores {
		t.Fatal("it caught up without the leader's snapshot")
	}
	follower.set(func(m *machine) { m.persistHangs = false })
	fillUntilPersist()
}
