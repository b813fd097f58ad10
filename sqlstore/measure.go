// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/mvcc"
)

// extent bounds the size of a response to operations.
type extent struct {
	reads   int64 // number of ranges, which may return the transaction's own puts
	stored  int64 // bytes that all operations return from the current store
	written int64 // bytes of all puts
}

// AnswerBytes returns the maximum size in bytes of the response to a transaction, given the current content of the
// store. It walks over the keys of all ranges, which may take long. Errors: ctx's.
func (s *Store) AnswerBytes(ctx context.Context, r *pb.TxnRequest) (int64, error) {
	e := extentOfTxn(ctx, s.view.Load(), r)
	return e.stored + e.reads*e.written, ctx.Err()
}

// ReadsOneKey reports whether no branch of a transaction reads more than one key, which is the most common case.
func ReadsOneKey(r *pb.TxnRequest) bool { return readsOneKey(r.Success) && readsOneKey(r.Failure) }

func readsOneKey(ops []*pb.RequestOp) bool {
	if len(ops) != 1 {
		return len(ops) == 0
	}
	switch r := ops[0].GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		return len(r.RequestRange.RangeEnd) == 0
	case *pb.RequestOp_RequestDeleteRange:
		return len(r.RequestDeleteRange.RangeEnd) == 0
	case *pb.RequestOp_RequestTxn:
		return false
	}
	return true
}

// extentOfTxn returns the extent of the larger branch. It is too small if ctx has ended.
func extentOfTxn(ctx context.Context, w *mvcc.View, r *pb.TxnRequest) extent {
	a, b := extentOf(ctx, w, r.GetSuccess()), extentOf(ctx, w, r.GetFailure())
	return extent{max(a.reads, b.reads), max(a.stored, b.stored), max(a.written, b.written)}
}

func extentOf(ctx context.Context, w *mvcc.View, ops []*pb.RequestOp) (e extent) {
	for _, op := range ops {
		if ctx.Err() != nil {
			return e
		}
		switch r := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			e.reads++
			e.stored += rangeBytes(w, r.RequestRange)
		case *pb.RequestOp_RequestPut:
			e.written += int64(len(r.RequestPut.Key) + len(r.RequestPut.Value))
			if r.RequestPut.PrevKv {
				e.stored += rangeBytes(w, &pb.RangeRequest{Key: r.RequestPut.Key})
			}
		case *pb.RequestOp_RequestDeleteRange:
			if r.RequestDeleteRange.PrevKv {
				e.stored += rangeBytes(w, &pb.RangeRequest{Key: r.RequestDeleteRange.Key, RangeEnd: r.RequestDeleteRange.RangeEnd})
			}
		case *pb.RequestOp_RequestTxn:
			inner := extentOfTxn(ctx, w, r.RequestTxn)
			e.reads += inner.reads
			e.stored += inner.stored
			e.written += inner.written
		}
	}
	return e
}

// The cost of comparing a value, which may have to be read from SQLite, against that of comparing a number.
const (
	valueCost    = 50
	bytesForCost = 100 // of the value, which cost 1 more
)

// ComparesMore reports whether the comparisons of ranges in a transaction cost more than limit, given the current
// content of the store. Each comparison of a key's number costs 1. All branches count.
func (s *Store) ComparesMore(r *pb.TxnRequest, limit int64) bool {
	return spendOn(s.view.Load(), r, limit) < 0
}

// spendOn returns what the comparisons leave of a budget, or less than 0.
func spendOn(w *mvcc.View, r *pb.TxnRequest, left int64) int64 {
	for _, c := range r.Compare {
		switch {
		case left < 0:
			return left
		case len(c.RangeEnd) == 0:
		case c.Target != pb.Compare_VALUE:
			left -= w.Count(c.Key, c.RangeEnd, w.Revision)
		default:
			w.Each(c.Key, c.RangeEnd, w.Revision, func(_ string, v *mvcc.Meta) bool {
				left -= valueCost + int64(v.Size)/bytesForCost
				return left >= 0
			})
		}
	}
	for _, ops := range [2][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range ops {
			if nested := op.GetRequestTxn(); nested != nil && left >= 0 {
				left = spendOn(w, nested, left)
			}
		}
	}
	return left
}

// rangeBytes returns the size of the response to a range, 0 if the revision can't be read.
func rangeBytes(w *mvcc.View, r *pb.RangeRequest) int64 {
	rev, err := checkRevision(w, r.Revision)
	if err != nil || r.CountOnly {
		return 0
	}
	pairs := filterByRevision(w.Collect(r.Key, r.RangeEnd, rev, scanLimit(r)), r)
	if !sortsByValue(r) {
		sortPairs(pairs, r)
		pairs, _ = limited(pairs, r)
	}
	return answerBytes(pairs, r)
}

// keyValueBytes is the memory that each key-value of a response takes in addition to its own bytes.
const keyValueBytes = 64

// answerBytes returns the memory that a response takes. Sorting by value reads all values.
func answerBytes(pairs []mvcc.Pair, r *pb.RangeRequest) int64 {
	bytes := keyValueBytes * int64(len(pairs))
	for i := range pairs {
		bytes += pairBytes(&pairs[i], r)
	}
	return bytes
}

// pairBytes returns the size of a key-value in a response.
func pairBytes(p *mvcc.Pair, r *pb.RangeRequest) int64 {
	if r.KeysOnly && !sortsByValue(r) {
		return int64(len(p.Key))
	}
	return int64(p.Version.Size)
}

// fitting returns how many of the first pairs take up to room bytes together, at least 1 if there are any.
func fitting(pairs []mvcc.Pair, r *pb.RangeRequest, room int64) int64 {
	for i := range pairs {
		if room -= pairBytes(&pairs[i], r); room < 0 {
			return int64(max(i, 1))
		}
	}
	return int64(len(pairs))
}

// limited returns the pairs within the request's limit, and whether there are more.
func limited(pairs []mvcc.Pair, r *pb.RangeRequest) ([]mvcc.Pair, bool) {
	if r.Limit > 0 && int64(len(pairs)) > r.Limit {
		return pairs[:r.Limit], true
	}
	return pairs, false
}
