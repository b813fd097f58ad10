// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// Members are stopped one after the other. A leader must not hand over to a member that has ended a moment ago,
// although that member has the whole log and raft still counts it as active.
func TestNoTransferToStoppedMember(t *testing.T) {
	c := newClusterOf(t, []uint64{1, 2, 3, 4, 5}, steady)
	defer c.stopAll()
	want := make(map[uint64]string)
	for round := range uint64(2) {
		leader := c.leader()
		c.fill(want, 100*(round+1), 1)
		c.equal(want)
		// Among equals, the lowest id is the first choice.
		gone := slices.DeleteFunc(c.running(), func(id uint64) bool { return id == leader })[0]
		eventually(t, fmt.Sprint("member ", gone, " has the whole log"), func() bool {
			return slices.ContainsFunc(c.logs[leader].Progress(), func(p Progress) bool {
				return p.ID == gone && p.Match == c.logs[leader].Status().CommitIndex
			})
		})
		c.stop(gone)
		var asked atomic.Bool
		c.net.setDrop(func(m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgTimeoutNow && m.GetTo() == gone {
				asked.Store(true)
			}
			return false
		})
		if err := c.logs[leader].TransferLeadership(testContext(t), 0); err != nil {
			t.Fatal(err)
		}
		if next := c.leader(); asked.Load() || next == leader {
			t.Errorf("member %d leads after %d; the stopped member was asked: %v", next, leader, asked.Load())
		}
	}
}
