// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import (
	"os"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/disk"
)

// When a member has applied a change of membership, its files say that the change is committed.
func TestAppliedChangeIsDurable(t *testing.T) {
	smallSegments(t, 64<<10)
	h := newHand(t, 1)
	defer h.end()
	leader := h.settledLeader()
	index := h.machines[leader].index + 1
	h.members[leader%3+1].ProposeConfChange(&raftpb.ConfChange{
		Id: new(uint64(1)), Type: raftpb.ConfChangeAddLearnerNode.Enum(), NodeId: new(uint64(4)), Context: []byte("member 4"),
	})
	checked := make(map[uint64]bool)
	for range 10 {
		for _, id := range members {
			m := h.members[id]
			h.deliver(id)
			m.Apply()
			if h.machines[id].index >= index && !checked[id] {
				checked[id] = true
				if got := commitInFiles(t, h.dirs[id]); got < index {
					t.Errorf("member %d has applied entry %d, and its files commit %d", id, index, got)
				}
			}
			m.BeginSave()
			m.FinishSave()
		}
	}
	if len(checked) != len(members) {
		t.Errorf("only these members have applied the change: %v", checked)
	}
}

// commitInFiles returns the commit index that a start would find after a kill.
func commitInFiles(t *testing.T, dir string) uint64 {
	t.Helper()
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	s := newTestStorage(copied)
	rec, err := s.Open(disk.Identity{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	return rec.HardState.GetCommit()
}
