// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/replica"
)

// A page with an older content may pass all checks of its structure. Two rules find it, and need no replay:
//
//   - Each value that was written since the WAL begins is in the WAL.
//   - The last write of each key, tried again, would change nothing.

// compare returns damage unless s can be the state after an entry.
func (w *WAL) compare(ctx context.Context, s *state, p *parts, index uint64) error {
	begins := w.firstRevision(s, index)
	c := lastWrites{
		state: s, applied: index, leases: w.leasesAt(index),
		missed: map[string]uint64{}, outdated: map[string]uint64{}, leased: map[string]bool{},
	}
	newest := uint64(0) // the last entry that is known to have succeeded
	for key, v := range s.keys {
		if w.hasPut(v.sum, index) {
			newest = max(newest, w.puts[v.sum].index)
		} else if v.revision >= begins && !w.keepsValue(v.sum) {
			return damagef("the WAL up to entry %d does not contain the value that the file has for the key %.300q at revision %d",
				index, key, v.revision)
		}
	}
	if len(p.Alarms) > 0 { // any write may have been refused
		return nil
	}
	after := w.lastChange(index) // an earlier one may have met an alarm
	if p.hasAuth() {
		// A denied write looks like a missed one. After the newest value, the replay can tell them apart.
		after = max(after, newest)
	}
	err := replica.EachRequest(ctx, w.Span, index, func(e *raftpb.Entry, r *pb.InternalRaftRequest) {
		if txn := asTxn(r); txn != nil && e.GetIndex() > after {
			c.add(e.GetIndex(), txn)
		}
	})
	if err != nil {
		return err
	}
	return c.finish(after)
}

// firstRevision returns a revision from which on all puts of a state are in the WAL, up to an entry.
func (w *WAL) firstRevision(s *state, index uint64) int64 {
	if w.Whole {
		return 0
	}
	lowest := w.lowestRevision(s, index)
	first := int64(math.MaxInt64)
	for _, v := range s.keys {
		if v.revision >= lowest && w.hasPut(v.sum, index) {
			first = min(first, v.revision)
		}
	}
	return first
}

// lowestRevision returns a revision before which the WAL has no write, if s is the state after an entry. Each entry
// adds at most one revision.
func (w *WAL) lowestRevision(s *state, index uint64) int64 {
	return s.last - int64(index) + int64(w.First)
}

// lastWrites finds the writes that a state has missed.
type lastWrites struct {
	*state
	applied uint64 // the last entry that the state has
	leases  map[int64]leaseEntry
	// missed has the entry of such a write by its key, until a later write may explain the key's state.
	missed map[string]uint64
	// outdated has the writes that expect the very revision of the state. The only explanation is a later put that may
	// have created that revision.
	outdated map[string]uint64
	// leased has the missing keys that may have expired. A creation may have failed while they still existed.
	leased map[string]bool
	// emptied is the last deletion of a range, if no put has followed it.
	emptied *keyRange
}

type keyRange struct {
	from, to string
	index    uint64
}

func (r *keyRange) has(key string) bool { return key >= r.from && (key < r.to || r.to == "\x00") }

func (c *lastWrites) add(index uint64, txn *pb.TxnRequest) {
	var missed []string
	var emptied *keyRange
	if c.wouldSucceed(index, txn) {
		for _, op := range txn.Success {
			if d := op.GetRequestDeleteRange(); len(d.GetRangeEnd()) > 0 {
				emptied = &keyRange{string(d.Key), string(d.RangeEnd), index}
			} else if key, changes := c.wouldChange(txn, op); changes {
				missed = append(missed, key)
			}
		}
	}
	eachWrite(txn, func(put *pb.PutRequest) { c.mayPut(index, put) }, c.mayDelete)
	if len(txn.Compare) == 0 {
		c.emptied = cmp.Or(emptied, c.emptied)
	}
	for _, key := range missed {
		c.missed[key] = index
		if len(txn.Compare) == 1 && txn.Compare[0].GetModRevision() > 0 {
			c.outdated[key] = index
		}
	}
}

// wouldChange says whether the state lacks the write of one key.
func (c *lastWrites) wouldChange(txn *pb.TxnRequest, op *pb.RequestOp) (key string, changes bool) {
	put := op.GetRequestPut()
	if put == nil {
		key = string(op.GetRequestDeleteRange().GetKey())
		return key, c.keys[key].count > 0
	}
	key = string(put.Key)
	if len(txn.Compare) > 0 {
		return key, !c.leased[key]
	}
	return key, c.keys[key].sum != sumOf(put.Key, put.Value)
}

// mayPut explains any value of a key. It explains a missing key only by a lease that may have ended.
func (c *lastWrites) mayPut(index uint64, put *pb.PutRequest) {
	if c.mayHaveCreated(index, put) {
		delete(c.outdated, string(put.Key))
	}
	_, exists := c.keys[string(put.Key)]
	if exists || put.Lease != 0 {
		delete(c.missed, string(put.Key))
	}
	if !exists && put.Lease != 0 {
		c.leased[string(put.Key)] = true
	}
	if c.emptied != nil && c.emptied.has(string(put.Key)) {
		c.emptied = nil
	}
}

// mayHaveCreated says whether the state's version of a key can be the result of the put in an entry. Each later entry
// adds at most one revision, so the put's revision can't be further behind the state's last one than that.
func (c *lastWrites) mayHaveCreated(index uint64, put *pb.PutRequest) bool {
	v, exists := c.keys[string(put.Key)]
	if !exists || v.revision < c.last-int64(c.applied-index) {
		return false
	}
	return put.IgnoreValue || v.sum == sumOf(put.Key, put.Value)
}

func (c *lastWrites) mayDelete(d *pb.DeleteRangeRequest) {
	if _, exists := c.keys[string(d.Key)]; !exists {
		delete(c.missed, string(d.Key))
	}
	if len(d.RangeEnd) == 0 {
		return
	}
	deleted := keyRange{from: string(d.Key), to: string(d.RangeEnd)}
	for key := range c.missed {
		if deleted.has(key) {
			delete(c.missed, key)
		}
	}
}

// wouldSucceed says whether a transaction would carry out its first branch in the state. It says no unless the branch
// has only writes, and all comparisons are about the key of each.
func (c *lastWrites) wouldSucceed(index uint64, txn *pb.TxnRequest) bool {
	for _, op := range txn.Success {
		key := op.GetRequestDeleteRange().GetKey()
		if put := op.GetRequestPut(); put != nil && c.cannotFail(index, put) {
			key = put.Key
		}
		if key == nil {
			return false
		}
		for _, compare := range txn.Compare {
			if !bytes.Equal(compare.Key, key) || !c.holds(compare) {
				return false
			}
		}
	}
	for _, op := range txn.Failure {
		if op.GetRequestRange() == nil {
			return false
		}
	}
	return true
}

// cannotFail says that a put needs nothing but a lease that has existed from its entry on.
func (c *lastWrites) cannotFail(index uint64, put *pb.PutRequest) bool {
	lease, isKnown := c.leases[put.Lease]
	hasLease := isKnown && !lease.revokes && lease.index < index
	return !put.IgnoreValue && !put.IgnoreLease && (put.Lease == 0 || hasLease)
}

// holds says whether a comparison is true in the state, and would be false after a write of its key.
func (c *lastWrites) holds(compare *pb.Compare) bool {
	v := c.keys[string(compare.Key)]
	switch {
	case compare.Result != pb.Compare_EQUAL, len(compare.RangeEnd) > 0:
		return false
	case compare.Target == pb.Compare_MOD:
		return compare.GetModRevision() == v.revision
	case compare.Target == pb.Compare_VERSION:
		return compare.GetVersion() == v.count
	}
	return compare.Target == pb.Compare_CREATE && compare.GetCreateRevision() == 0 && v.count == 0
}

// finish returns the first missed write after an entry.
func (c *lastWrites) finish(after uint64) error {
	for key, v := range c.keys {
		if lease := c.leases[v.lease]; v.lease != 0 && lease.revokes && lease.index > after {
			c.missed[key] = lease.index
		}
		if c.emptied != nil && c.emptied.has(key) {
			c.missed[key] = c.emptied.index
		}
	}
	maps.Copy(c.missed, c.outdated)
	var damage error
	first := uint64(math.MaxUint64)
	for key, index := range c.missed {
		if index < first {
			first = index
			damage = damagef("the file is missing the write to the key %.300q from entry %d of the WAL", key, index)
		}
	}
	return damage
}
