// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"context"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// ApplyWAL applies the entries that follow the store in the WAL of the member self, and returns the number of entries
// that it has left out. The WAL notes late that an entry is committed. So ApplyWAL goes beyond the index commit while
// the member is the only voter, whose next start would commit these entries. Other entries may still be replaced.
func (r *Replayer) ApplyWAL(ctx context.Context, self, commit uint64, entries []*raftpb.Entry) (left int, err error) {
	for i, e := range entries {
		mayBeReplaced := e.GetIndex() > commit && !r.isOnlyVoter(self)
		// No server proposes raft's other form of a change of membership.
		unknown := e.GetType() != raftpb.EntryNormal && e.GetType() != raftpb.EntryConfChange
		if mayBeReplaced || unknown {
			left = len(entries) - i
			break
		}
		if err := r.Add(ctx, e); err != nil {
			return 0, err
		}
	}
	if err := r.Flush(ctx); err != nil {
		return 0, err
	}
	return left, nil
}

// isOnlyVoter needs no Flush, because a change of membership is never pending.
func (r *Replayer) isOnlyVoter(member uint64) bool {
	_, conf := r.machine.Applied()
	return slices.Equal(conf.GetVoters(), []uint64{member})
}
