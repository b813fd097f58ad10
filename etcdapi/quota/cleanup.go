// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object"
)

// step is what an update does for the deletion of its object.
type step int

const (
	// advances: it marks the object as deleted, ends its grace period, or removes a finalizer.
	advances step = iota
	// grows and shrinks: it is encrypted, and its size changes as by a mark or by the removal of a finalizer.
	grows
	shrinks
	// doubtful: it is encrypted and keeps its size, which padding can explain, or it is another update of a marked
	// object, such as a status that a controller writes before it removes its finalizer.
	doubtful
	steps
)

// allowed is how many updates of each kind an object gets until a compaction. The kinds are counted apart, so that a
// loop that rewrites an object does not use up what the object's deletion needs.
var allowed = [steps]uint8{advances: 16, grows: 3, shrinks: 4, doubtful: 3}

const (
	// maxStepBytes is how much an update may add to an object that is being deleted.
	maxStepBytes = 1 << 10
	// minStepBytes is less than a mark or a finalizer takes, and more than a counter's new digit.
	minStepBytes = 4
	// maxCleaned bounds the objects that a cleanup remembers, to about 20 MiB (invariant 7).
	maxCleaned = 1 << 18
)

// stepOf returns what an update does for a deletion, or false if it does nothing for one.
func stepOf(before, after []byte) (step, bool) {
	was, errBefore := object.DeletionOf(before)
	is, errAfter := object.DeletionOf(after)
	switch growth := len(after) - len(before); {
	case errors.Is(errBefore, object.ErrEncrypted) || errors.Is(errAfter, object.ErrEncrypted):
		if growth >= minStepBytes {
			return grows, growth <= maxStepBytes
		}
		if growth <= -minStepBytes {
			return shrinks, true
		}
		return doubtful, true
	case errBefore != nil || errAfter != nil || is.Bytes > was.Bytes+maxStepBytes || was.Marked && !is.Marked:
		return 0, false
	case is.Marked && (!was.Marked || was.GraceSeconds > 0 && is.GraceSeconds == 0), is.Finalizers < was.Finalizers:
		return advances, true
	}
	return doubtful, is.Marked
}

// cleanup has the updates that passed for the sake of deletions, until a compaction frees the versions that they
// replaced. The zero value is empty.
type cleanup struct {
	mu        sync.Mutex
	objects   map[uint64]cleaned // by a hash of the key, since a key may be long
	bytes     int64              // of all objects
	compacted int64              // the revision up to which objects were forgotten
}

// cleaned has the updates of one object.
type cleaned struct {
	steps [steps]uint8
	bytes int64
	// replaced is the revision of the version that the last update replaces, and at is the store's revision then.
	replaced, at int64
}

var keySeed = maphash.MakeSeed()

// cleansUp reports whether a transaction passes as a part of a deletion. room is what is left of the margin.
func (q *Quota) cleansUp(ctx context.Context, r *pb.TxnRequest, c *cleanup, room int64) (bool, error) {
	put, replaces := updateOf(r)
	if put == nil || int64(PutCost(put)) >= room {
		return false, nil
	}
	stored, err := q.opts.Read(ctx, r, replaces)
	if err != nil || stored.Revision < replaces {
		return false, err
	}
	if stored.ModRevision != replaces {
		// The comparison will fail, so nothing is written. kube-apiserver tries with its cached version first, and
		// needs the answer to try again.
		return true, nil
	}
	s, ok := stepOf(stored.Value, put.Value)
	if !ok {
		return false, nil
	}
	cost := keyOverheadBytes + len(put.Key) + max(len(put.Value), len(stored.Value))
	return c.take(maphash.Bytes(keySeed, put.Key), s, int64(cost), room, stored), nil
}

// take counts an update, unless its object or the whole cleanup has had its share.
func (c *cleanup) take(key uint64, s step, cost, room int64, stored Stored) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget(stored.CompactRevision)
	o, known := c.objects[key]
	if known && o.replaced == stored.ModRevision {
		return true // only one update of a version can succeed, and one is counted
	}
	// What was taken is missing from room. So all updates take half of the margin at most, and doubtful ones a quarter.
	if s == doubtful {
		room /= 3
	}
	if o.steps[s] == allowed[s] || c.bytes > 0 && c.bytes+cost > room || !known && len(c.objects) == maxCleaned {
		return false
	}
	o.steps[s]++
	o.bytes, o.replaced, o.at = o.bytes+cost, stored.ModRevision, stored.Revision
	if c.objects == nil {
		c.objects = map[uint64]cleaned{}
	}
	c.objects[key] = o
	c.bytes += cost
	return true
}

// forget drops the objects whose updates a compaction has passed.
func (c *cleanup) forget(compacted int64) {
	if compacted == c.compacted {
		return
	}
	c.compacted = compacted
	maps.DeleteFunc(c.objects, func(_ uint64, o cleaned) bool {
		if o.at < compacted {
			c.bytes -= o.bytes
		}
		return o.at < compacted
	})
}

// updateOf returns the put of a transaction that replaces one version of an object, as kube-apiserver's updates do, and
// the revision of that version. The put is nil for other transactions.
func updateOf(r *pb.TxnRequest) (put *pb.PutRequest, replaces int64) {
	if len(r.Compare) != 1 || len(r.Success) != 1 || opsCost(r.Failure, PutCost) > 0 {
		return nil, 0
	}
	c, put := r.Compare[0], r.Success[0].GetRequestPut()
	if put == nil || c.Target != pb.Compare_MOD || c.Result != pb.Compare_EQUAL || c.GetModRevision() <= 0 ||
		len(c.RangeEnd) > 0 || !bytes.Equal(c.Key, put.Key) {
		return nil, 0
	}
	if _, ok := registry.Parse(string(put.Key)); !ok || !isObject(put.Value) {
		return nil, 0
	}
	return put, c.GetModRevision()
}
