// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
)

// A snapshot of etcd does not name its cluster, and ids would not be enough: etcd derives them from the peer URLs, so a
// cluster that was restored or set up again has the same ones, and soon the same indexes and terms. Only the content
// tells such histories apart.

func (w *WAL) foreign(format string, args ...any) error {
	return fmt.Errorf("the WAL in %s does not belong to the snapshot, because %s. Pass a snapshot of the same cluster that was taken "+
		"after the cluster's last restore", w.Dir, fmt.Sprintf(format, args...))
}

// checkMember wants the member of the WAL to be in the snapshot, or to have joined afterwards.
func (r *Replay) checkMember(ctx context.Context) error {
	found := slices.ContainsFunc(r.snapshot.Members, func(m archive.Member) bool { return m.ID == r.MemberID })
	if found {
		return nil
	}
	err := r.span.Entries(func(e *raftpb.Entry) bool {
		if e.GetIndex() > r.snapshot.RaftIndex && e.GetType() == raftpb.EntryConfChange {
			var change raftpb.ConfChange
			found = proto.Unmarshal(e.GetData(), &change) == nil && change.GetNodeId() == r.wal.MemberID
		}
		return !found && ctx.Err() == nil
	})
	if err = errors.Join(err, ctx.Err()); err != nil || found {
		return err
	}
	return r.wal.foreign("the WAL's member %s is not in the snapshot's cluster", r.MemberID)
}

// findSingleNode follows the members from the snapshot to the end of the WAL, also beyond the point in time of a
// restore. In doubt, a member counts: its addition may have failed, or its removal may not be committed.
func (r *Replay) findSingleNode(ctx context.Context) error {
	members := map[uint64]bool{}
	for _, m := range r.snapshot.Members {
		members[uint64(m.ID)] = true
	}
	err := r.span.Entries(func(e *raftpb.Entry) bool {
		if e.GetIndex() <= r.snapshot.RaftIndex || e.GetType() == raftpb.EntryNormal {
			return ctx.Err() == nil
		}
		var change raftpb.ConfChange
		switch {
		case e.GetType() != raftpb.EntryConfChange || proto.Unmarshal(e.GetData(), &change) != nil:
			members[0] = true // an unknown member
		case change.GetType() != raftpb.ConfChangeRemoveNode:
			members[change.GetNodeId()] = true
		case e.GetIndex() <= r.span.Commit:
			delete(members, change.GetNodeId())
		}
		return true
	})
	// The replay reports an entry that it can't read.
	r.SingleNode = err == nil && len(members) == 1 && members[r.wal.MemberID]
	return ctx.Err()
}

// checkTerm compares the terms of the snapshot's last entry. A snapshot of etcd 3.4 has none.
func (r *Replay) checkTerm() error {
	want := r.snapshot.RaftTerm
	have := r.span.Term(r.snapshot.RaftIndex)
	if want != 0 && have != 0 && want != have {
		return r.wal.foreign("entry %d has the term %d in the WAL, and %d in the snapshot", r.snapshot.RaftIndex, have, want)
	}
	return nil
}

// putSet has the keys and values that some entries may have written.
type putSet struct {
	seed maphash.Seed
	sums map[[2]uint64]bool // the second sum is 0 for a put that keeps the value
}

func (s putSet) add(put *pb.PutRequest) {
	sums := [2]uint64{maphash.Bytes(s.seed, put.Key)}
	if !put.IgnoreValue {
		sums[1] = maphash.Bytes(s.seed, put.Value)
	}
	s.sums[sums] = true
}

func (s putSet) has(v *past.Version) bool {
	key := maphash.Bytes(s.seed, v.Key)
	return s.sums[[2]uint64{key}] || s.sums[[2]uint64{key, maphash.Bytes(s.seed, v.Value)}]
}

// fewPuts is how many puts in a row may all have failed, because they had lost against other writers.
const fewPuts = 10

// checkContent looks for the snapshot's newest put in the entries up to the snapshot's last one. In a whole WAL, it
// looks for all puts.
func (r *Replay) checkContent(ctx context.Context, store *sqlstore.Store) error {
	puts := putSet{maphash.MakeSeed(), map[[2]uint64]bool{}}
	if err := eachPut(ctx, r.span, r.snapshot.RaftIndex, func(_ uint64, put *pb.PutRequest) { puts.add(put) }); err != nil {
		return err
	}
	q := past.Query{Key: []byte{0}, End: []byte{0}, Until: store.Revision(), Changed: true, Oldest: math.MaxInt64}
	if !r.span.Whole { // the puts after an older one may have been compacted
		q.Since = max(store.CompactRevision()-1, 0)
	}
	var found, missing int64 // the newest revisions
	err := store.Versions(ctx, q, nil, func(v past.Version) error {
		switch {
		case v.Tombstone || v.Revision <= q.Since:
		case puts.has(&v):
			found = max(found, v.Revision)
		default:
			missing = max(missing, v.Revision)
		}
		return nil
	})
	mayAllHaveFailed := len(puts.sums) < fewPuts || len(store.Alarms(pb.AlarmType_NONE)) > 0
	lacksNewest := missing > found && !mayAllHaveFailed
	lacksAny := missing > 0 && r.span.Whole
	switch {
	case err != nil:
		return err
	case lacksNewest || lacksAny:
		return r.wal.foreign("the WAL contains other writes than the snapshot has at revision %d", missing)
	}
	r.Tied = found > missing || r.span.Whole
	return nil
}
