// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"context"
	"errors"
	"hash/maphash"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// errEnough ends eachRow without an error.
var errEnough = errors.New("enough rows were read")

var seed = maphash.MakeSeed()

// sum stands for a key with a value.
type sum struct{ key, value uint64 }

func sumOf(key, value []byte) sum { return sum{maphash.Bytes(seed, key), maphash.Bytes(seed, value)} }

// row is a put, a tombstone, or the mark of a revision bump.
type row struct {
	sqldb.Row
	overflows bool
}

func (r row) position() position { return position{r.Revision, r.Sub} }

func (r row) isPut() bool { return r.Version > 0 }

// eachRow passes the rows of a bucket to fn. After the compacted revision, none may be missing.
func (f *File) eachRow(ctx context.Context, bucket []byte, compacted int64, fn func(row) error) error {
	last := position{revision: max(compacted, 1)}
	err := f.walkBucket(ctx, bucket, func(e element) error {
		parsed, err := boltfile.ParseRow(e.key, e.value)
		if err != nil || revisionOf(e.key) <= 0 {
			return damagef("a row of the file can't be decoded")
		}
		r := row{parsed, e.overflows}
		if r.Revision > max(compacted, 1) {
			if !r.position().follows(last) {
				return damagef("the file is missing rows between the revisions %d and %d, which were not compacted", last.revision, r.Revision)
			}
			last = r.position()
		}
		return fn(r)
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// eachCopy passes the rows of all leaves to fn, in no order. They are evidence, and never become data.
func (f *File) eachCopy(ctx context.Context, fn func(row)) error {
	return f.eachNode(ctx, func(_ uint64, n *node) {
		for _, e := range n.elements {
			if r, err := boltfile.ParseRow(e.key, e.value); err == nil && n.isLeaf && revisionOf(e.key) > 0 {
				fn(row{r, e.overflows})
			}
		}
	})
}

// state is the result of some rows.
type state struct {
	keys        map[string]version // those that exist
	first, last int64              // revisions
}

// version is the newest row of a key. It is zero for a key that does not exist, as in a transaction's comparison.
type version struct {
	sum
	revision, count, lease int64
	overflows              bool
}

func newState() *state { return &state{keys: map[string]version{}} }

func (s *state) add(r row) {
	if s.first == 0 {
		s.first = r.Revision
	}
	s.last = r.Revision
	if r.isPut() {
		s.keys[string(r.Key)] = version{sumOf(r.Key, r.Value), r.Revision, r.Version, r.Lease, r.overflows}
	} else {
		delete(s.keys, string(r.Key))
	}
}
