// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/wire"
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

// EachRequest passes the entries of a span up to last to fn. The request is empty for an entry without one.
func EachRequest(ctx context.Context, span *disk.Span, last uint64, fn func(*raftpb.Entry, *pb.InternalRaftRequest)) error {
	var request pb.InternalRaftRequest
	var memory wire.EntryMemory
	err := span.Entries(func(e *raftpb.Entry) bool {
		if e.GetIndex() > last {
			return false
		}
		isRequest := e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0
		if !isRequest || wire.UnmarshalEntry(e.GetData(), &request, &memory) != nil {
			request.Reset()
		}
		fn(e, &request)
		return ctx.Err() == nil
	})
	return errors.Join(err, ctx.Err())
}
