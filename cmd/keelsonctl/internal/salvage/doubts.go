// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/internal/replay"
)

// A lost block in the middle of a large value leaves no trace in the structure. The WAL confirms the newer values. An
// older one is at risk only if a compaction has just rewritten its leaf, and then its earlier copy is often still on a
// free page.

// lossTime is how long a write may be in a cache: Linux writes a page back within 35 seconds.
const lossTime = 40 * time.Second

// Doubts are the keys whose values may have a lost block.
type Doubts []string

// String is empty if no value is in doubt.
func (d Doubts) String() string {
	if len(d) == 0 {
		return ""
	}
	return fmt.Sprintf("these values may have a lost block, and are older than the WAL: %.300q", []string(d))
}

// findDoubts returns the values that have a block of zeros, a copy that differs, or no copy although they were just
// rewritten.
func (f *File) findDoubts(ctx context.Context, w *WAL, s *state) (Doubts, error) {
	rewritten, err := w.rewrittenLeaves(ctx, s)
	if err != nil {
		return nil, err
	}
	doubted := map[string]bool{}
	equalCopies := map[string]int{}
	zeros := make([]byte, blockBytes)
	err = f.eachCopy(ctx, func(r row) {
		key := string(r.Key)
		switch v := s.keys[key]; {
		case v.revision != r.Revision, !v.overflows, w.hasPut(v.sum, w.Last):
		case sumOf(r.Key, r.Value) != v.sum, bytes.Contains(r.Value, zeros):
			doubted[key] = true
		case rewritten[s.leafOf(v.revision)]:
			equalCopies[key]++
		}
	})
	for key, count := range equalCopies {
		if count == 1 {
			doubted[key] = true
		}
	}
	return slices.Sorted(maps.Keys(doubted)), err
}

// rewrittenLeaves returns those from which a compaction in the WAL's last lossTime has removed a row, and their
// neighbours, with which they may have been merged. It knows that only of Kubernetes' writes.
func (w *WAL) rewrittenLeaves(ctx context.Context, s *state) (map[int]bool, error) {
	leaves := map[int]bool{}
	clock := w.renewals.Clock()
	recent := slices.IndexFunc(w.compactions, func(index uint64) bool {
		at := clock.TimeOf(int64(index)) // zero after the last renewal
		return at.IsZero() || clock.End().Sub(at) < lossTime
	})
	if recent < 0 || clock.End().IsZero() {
		return leaves, nil
	}
	// kube-apiserver's compaction removes the rows that were replaced between the two before it.
	since := uint64(0)
	if recent >= 2 {
		since = w.compactions[recent-2]
	}
	return leaves, replay.EachRequest(ctx, w.Span, w.compactions[len(w.compactions)-1], func(e *raftpb.Entry, r *pb.InternalRaftRequest) {
		for _, compare := range r.GetTxn().GetCompare() {
			if replaced := compare.GetModRevision(); replaced > 0 && e.GetIndex() > since {
				for _, distance := range []int{-1, 0, 1} {
					leaves[s.leafOf(replaced)+distance] = true
				}
			}
		}
	})
}
