// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"cmp"
	"context"
	"hash/maphash"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/replica"
)

// WAL has what the entries may have done. A WAL has no results, so each of them may have failed.
type WAL struct {
	*disk.Span
	// puts has no value for a put that keeps it.
	puts map[sum]putEntry
	// deleted has the first entry that deletes a key or gives it a lease, by the key's hash.
	deleted       map[uint64]uint64
	deletedRanges []keyRange
	leases        []leaseEntry
	// compacted is the highest compaction that the file may have.
	compacted int64
	// changes are the entries that change users, alarms or members, and authChanges those that turn authentication on
	// or off.
	changes     []uint64
	authChanges []authEntry
}

// putEntry is the first entry with a put.
type putEntry struct {
	index      uint64
	isRepeated bool
}

type leaseEntry struct {
	index   uint64
	id, ttl int64
	revokes bool
}

type authEntry struct {
	index   uint64
	enables bool
}

// ReadWAL reads the file's WAL, as far back as it can.
func (f *File) ReadWAL(ctx context.Context, r *disk.Reader) (*WAL, error) {
	f.preferCopiesOf(r.MemberID)
	span, err := r.Scan(ctx, 0, math.MaxUint64)
	if err == nil && span.Damage != nil && len(f.copies) > 0 { // perhaps in a segment that is not needed
		var later *disk.Span
		if later, err = r.Scan(ctx, f.copies[0].AppliedIndex, math.MaxUint64); err == nil && later.Commit > span.Last {
			span = later
		}
	}
	if err != nil {
		return nil, err
	}
	w := &WAL{Span: span, puts: map[sum]putEntry{}, deleted: map[uint64]uint64{}}
	return w, replica.EachRequest(ctx, w.Span, span.Last, func(e *raftpb.Entry, request *pb.InternalRaftRequest) {
		w.note(e, request)
		if revision := request.GetCompaction().GetRevision(); revision <= f.Highest {
			w.compacted = max(w.compacted, revision)
		}
	})
}

func (w *WAL) note(e *raftpb.Entry, r *pb.InternalRaftRequest) {
	index := e.GetIndex()
	switch {
	case r.LeaseGrant != nil:
		w.leases = append(w.leases, leaseEntry{index: index, id: r.LeaseGrant.ID, ttl: r.LeaseGrant.TTL})
	case r.LeaseRevoke != nil:
		w.leases = append(w.leases, leaseEntry{index: index, id: r.LeaseRevoke.ID, revokes: true})
	case r.AuthEnable != nil, r.AuthDisable != nil:
		w.authChanges = append(w.authChanges, authEntry{index, r.AuthEnable != nil})
		w.changes = append(w.changes, index)
	case e.GetType() != raftpb.EntryNormal, changesAlarms(r), changesUsers(r):
		w.changes = append(w.changes, index)
	}
	eachWrite(asTxn(r), func(put *pb.PutRequest) { w.notePut(index, put) }, func(d *pb.DeleteRangeRequest) {
		key := maphash.Bytes(seed, d.Key)
		w.deleted[key] = cmp.Or(w.deleted[key], index)
		if len(d.RangeEnd) > 0 {
			w.deletedRanges = append(w.deletedRanges, keyRange{string(d.Key), string(d.RangeEnd), index})
		}
	})
}

func (w *WAL) notePut(index uint64, put *pb.PutRequest) {
	s := sumOf(put.Key, put.Value)
	if put.Lease != 0 {
		w.deleted[s.key] = cmp.Or(w.deleted[s.key], index)
	}
	if put.IgnoreValue {
		s.value = 0
	}
	first, isKnown := w.puts[s]
	if !isKnown {
		first.index = index
	}
	first.isRepeated = isKnown
	w.puts[s] = first
}

func changesAlarms(r *pb.InternalRaftRequest) bool {
	return r.GetAlarm().GetAction() != pb.AlarmRequest_GET
}

func changesUsers(r *pb.InternalRaftRequest) bool {
	users := r.AuthUserAdd != nil || r.AuthUserDelete != nil || r.AuthUserChangePassword != nil
	roles := r.AuthRoleAdd != nil || r.AuthRoleDelete != nil
	grants := r.AuthUserGrantRole != nil || r.AuthRoleGrantPermission != nil
	revokes := r.AuthUserRevokeRole != nil || r.AuthRoleRevokePermission != nil
	return users || roles || grants || revokes
}

// asTxn returns a put or a deletion as a transaction, too.
func asTxn(r *pb.InternalRaftRequest) *pb.TxnRequest {
	op := new(pb.RequestOp)
	switch {
	case r.Put != nil:
		op.Request = &pb.RequestOp_RequestPut{RequestPut: r.Put}
	case r.DeleteRange != nil:
		op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r.DeleteRange}
	default:
		return r.Txn
	}
	return &pb.TxnRequest{Success: []*pb.RequestOp{op}}
}

// eachWrite passes on the writes in both branches of a transaction, which may be nil.
func eachWrite(txn *pb.TxnRequest, put func(*pb.PutRequest), del func(*pb.DeleteRangeRequest)) {
	for _, branch := range [][]*pb.RequestOp{txn.GetSuccess(), txn.GetFailure()} {
		for _, op := range branch {
			switch {
			case op.GetRequestPut() != nil:
				put(op.GetRequestPut())
			case op.GetRequestDeleteRange() != nil:
				del(op.GetRequestDeleteRange())
			default:
				eachWrite(op.GetRequestTxn(), put, del)
			}
		}
	}
}

// hasPut says whether an entry up to last has a key with its value.
func (w *WAL) hasPut(s sum, last uint64) bool {
	put, ok := w.puts[s]
	return ok && put.index <= last
}

// keepsValue says whether an entry writes a key without naming its value.
func (w *WAL) keepsValue(s sum) bool { return w.hasPut(sum{key: s.key}, w.Last) }

// mayRemove says whether an entry up to last may have deleted a key, or given it a lease.
func (w *WAL) mayRemove(key string, last uint64) bool {
	if index, ok := w.deleted[maphash.String(seed, key)]; ok && index <= last {
		return true
	}
	return slices.ContainsFunc(w.deletedRanges, func(r keyRange) bool { return r.index <= last && r.has(key) })
}

// leasesAt returns the last entry of each lease, up to an index.
func (w *WAL) leasesAt(index uint64) map[int64]leaseEntry {
	last := map[int64]leaseEntry{}
	for _, l := range w.leases {
		if l.index <= index {
			last[l.id] = l
		}
	}
	return last
}

// lastChange returns the last of the changes up to an index, or 0.
func (w *WAL) lastChange(index uint64) (last uint64) {
	for _, change := range w.changes {
		if change <= index {
			last = change
		}
	}
	return last
}

// enablesAuth says whether the last of the authChanges up to an index turns authentication on.
func (w *WAL) enablesAuth(index uint64) (enables bool) {
	for _, change := range w.authChanges {
		if change.index <= index {
			enables = change.enables
		}
	}
	return enables
}
