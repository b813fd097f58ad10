// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/registry/object"
)

// step says how surely a deletion needs an update. The kinds are counted apart, so that a loop that rewrites an object
// does not use up what the object's deletion needs.
type step int

const (
	// advances: it marks the object as deleted, ends its grace period, or removes a finalizer. If the object is
	// encrypted, its size changes as by one of these.
	advances step = iota
	// accompanies: the object or its namespace is being deleted. Only the controllers know which of their updates the
	// deletion waits for, so the content does not matter.
	accompanies
	// doubtful: encryption hides whether the object or its namespace is being deleted.
	doubtful
	steps
)

// shares say what each kind of update gets until a compaction.
var shares = [steps]struct {
	// An object gets this many updates, and more until they have taken this many sixteenths of the room.
	updates, sixteenths int64
	// All objects together get the room divided by this. What they took is missing from the room, so 1 stands for half
	// of the margin, 2 for a third, and 3 for a quarter.
	divisor int64
}{advances: {8, 0, 1}, accompanies: {3, 2, 2}, doubtful: {3, 0, 3}}

const (
	// maxStepBytes is how much an update may add to an object. A Job's status gains up to 20 kB for Pods that end.
	maxStepBytes = 32 << 10
	// A mark or a finalizer takes between these sizes, and a counter's new digit less.
	minMarkBytes = 4
	maxMarkBytes = 1 << 10
	// lastShare is the part of the margin in which only an update that advances may enlarge an object. No compaction
	// frees growth, so it would fill the margin in the end.
	lastShare = 8
	// maxCleaned bounds the objects that a cleanup remembers, to about 30 MiB (invariant 7).
	maxCleaned = 1 << 18
)

// stepsOf returns the kinds as which an update may count, the surest first. namespace is the stored Namespace of the
// object, or nil.
func stepsOf(before, after, namespace []byte) (kinds []step) {
	was, errBefore := object.DeletionOf(before)
	is, errAfter := object.DeletionOf(after)
	ns, errNamespace := object.DeletionOf(namespace)
	encrypted := errors.Is(errBefore, object.ErrEncrypted) || errors.Is(errAfter, object.ErrEncrypted)
	growth := is.Bytes - was.Bytes
	newlyMarked := is.Marked && !was.Marked
	graceEnded := is.Marked && was.GraceSeconds > 0 && is.GraceSeconds == 0
	finalizerRemoved := is.Finalizers < was.Finalizers
	advanced := newlyMarked || graceEnded || finalizerRemoved
	if encrypted {
		growth = len(after) - len(before)
		advanced = max(growth, -growth) >= minMarkBytes
	}
	if growth > maxStepBytes {
		return nil
	}
	if !encrypted {
		unreadable := errBefore != nil || errAfter != nil
		markRemoved := was.Marked && !is.Marked
		if unreadable || markRemoved {
			return nil
		}
	}
	if advanced && growth <= maxMarkBytes {
		kinds = append(kinds, advances)
	}
	switch {
	case is.Marked || ns.Marked:
		return append(kinds, accompanies)
	case encrypted || errors.Is(errNamespace, object.ErrEncrypted):
		return append(kinds, doubtful)
	}
	return kinds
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
	steps [steps]int64
	bytes int64
	// replaced is the revision of the version that the last update replaces, and at is the store's revision then.
	replaced, at int64
}

var keySeed = maphash.MakeSeed()

// cleansUp reports whether a transaction passes as a part of a deletion. room is what is left of the margin.
func (q *Quota) cleansUp(ctx context.Context, r *pb.TxnRequest, c *cleanup, margin, room int64) (bool, error) {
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
	key := maphash.Bytes(keySeed, put.Key)
	cost := int64(keyOverheadBytes + len(put.Key) + max(len(put.Value), len(stored.Value)))
	mayGrow := len(put.Value) <= len(stored.Value) || room-cost > margin/lastShare
	return slices.ContainsFunc(stepsOf(stored.Value, put.Value, q.namespaceOf(ctx, put.Key)), func(s step) bool {
		if s != advances && !mayGrow {
			return false
		}
		return c.take(key, s, cost, room, stored)
	}), nil
}

// namespaceOf returns the stored Namespace of an object, or nil. Events get none, since no deletion waits for them.
func (q *Quota) namespaceOf(ctx context.Context, key []byte) []byte {
	k, _ := registry.Parse(string(key))
	if k.Namespace == "" || isEvent(&k) {
		return nil
	}
	// A member that is behind misses a new mark, and the controller tries again.
	stored, err := q.opts.Read(ctx, &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte(k.Prefix + "/namespaces/" + k.Namespace)}}}, 0)
	if err != nil {
		return nil // a client that may not read the Namespace can still delete its own objects
	}
	return stored.Value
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
	share := shares[s]
	objectShareUsed := o.steps[s] >= share.updates && o.bytes >= room/16*share.sixteenths
	totalShareUsed := c.bytes > 0 && c.bytes+cost > room/share.divisor
	tooManyObjects := !known && len(c.objects) == maxCleaned
	if objectShareUsed || totalShareUsed || tooManyObjects {
		return false
	}
	o.steps[s]++
	o.bytes += cost
	o.replaced = stored.ModRevision
	o.at = stored.Revision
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
	c := r.Compare[0]
	put = r.Success[0].GetRequestPut()
	if put == nil {
		return nil, 0
	}
	comparesVersion := c.Target == pb.Compare_MOD && c.Result == pb.Compare_EQUAL && c.GetModRevision() > 0
	sameKey := len(c.RangeEnd) == 0 && bytes.Equal(c.Key, put.Key)
	if !comparesVersion || !sameKey {
		return nil, 0
	}
	if _, ok := registry.Parse(string(put.Key)); !ok || !isObject(put.Value) {
		return nil, 0
	}
	return put, c.GetModRevision()
}
