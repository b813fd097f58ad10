// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/wire"
)

// branch is the result of a transaction's comparisons: the operations to run, with the branches of nested transactions
// in their order. All comparisons, including nested ones, see the state before the transaction.
type branch struct {
	succeeded bool
	ops       []*pb.RequestOp
	nested    []*branch
}

// operations returns the number of operations, with those of nested transactions.
func (b *branch) operations() int {
	n := len(b.ops) - len(b.nested)
	for _, nested := range b.nested {
		n += nested.operations()
	}
	return n
}

// countTxn counts a transaction that was run. As in etcd, those of a single operation, such as most of kube-apiserver's
// writes, don't count.
func (s *Store) countTxn(b *branch) {
	if b.operations() > 1 {
		s.opts.Metrics.Txns.Inc()
	}
}

// comparedBytes bounds the values that a comparison loads at a time, unless a single value is larger. Every member runs
// the comparisons of a write. Without the bound, a range larger than the memory would end all members at once.
const comparedBytes = 1 << 20

// valueLoader reads values for comparisons.
type valueLoader func(pairs []mvcc.Pair) ([][]byte, error)

// decide runs the comparisons of a transaction against w.
func decide(w *mvcc.View, r *pb.TxnRequest, load valueLoader) (*branch, error) {
	ok, err := holds(w, r.Compare, load)
	if err != nil {
		return nil, err
	}
	b := &branch{succeeded: ok, ops: r.Success}
	if !ok {
		b.ops = r.Failure
	}
	for _, op := range b.ops {
		if nested := op.GetRequestTxn(); nested != nil {
			n, err := decide(w, nested, load)
			if err != nil {
				return nil, err
			}
			b.nested = append(b.nested, n)
		}
	}
	return b, nil
}

func holds(w *mvcc.View, compares []*pb.Compare, load valueLoader) (bool, error) {
	for _, c := range compares {
		if ok, err := holdsOne(w, c, load); !ok || err != nil {
			return false, err
		}
	}
	return true, nil
}

// holdsOne reports whether a comparison holds for every key of its range. A missing key compares as zeros; a comparison
// by value never holds for it.
func holdsOne(w *mvcc.View, c *pb.Compare, load valueLoader) (bool, error) {
	if c.Target != pb.Compare_VALUE {
		return numbersHold(w, c), nil
	}
	pairs := w.Collect(c.Key, c.RangeEnd, w.Revision, 0)
	if len(pairs) == 0 {
		return false, nil
	}
	for len(pairs) > 0 {
		n := fitting(pairs, &pb.RangeRequest{}, comparedBytes)
		values, err := load(pairs[:n])
		if err != nil {
			return false, err
		}
		for _, data := range values {
			kv, err := wire.ParseKeyValue(data)
			if err != nil {
				return false, err
			}
			if !accepts(c.Result, bytes.Compare(kv.Value, c.GetValue())) {
				return false, nil
			}
		}
		pairs = pairs[n:]
	}
	return true, nil
}

// numbersHold is holdsOne for a comparison by anything but the value. The range may have very many keys, so they are
// not collected.
func numbersHold(w *mvcc.View, c *pb.Compare) bool {
	found, holds := false, true
	w.Each(c.Key, c.RangeEnd, w.Revision, func(_ string, v *mvcc.Meta) bool {
		found, holds = true, accepts(c.Result, compareNumber(c, v))
		return holds
	})
	if !found {
		return accepts(c.Result, compareNumber(c, &mvcc.Meta{}))
	}
	return holds
}

// compareNumber compares a version's field with the comparison's operand.
func compareNumber(c *pb.Compare, v *mvcc.Meta) int {
	switch c.Target {
	case pb.Compare_CREATE:
		return cmp.Compare(v.Create, c.GetCreateRevision())
	case pb.Compare_MOD:
		return cmp.Compare(v.Revision, c.GetModRevision())
	case pb.Compare_VERSION:
		return cmp.Compare(v.Number, c.GetVersion())
	case pb.Compare_LEASE:
		return cmp.Compare(v.Lease, c.GetLease())
	}
	return 0
}

func accepts(r pb.Compare_CompareResult, order int) bool {
	switch r {
	case pb.Compare_EQUAL:
		return order == 0
	case pb.Compare_NOT_EQUAL:
		return order != 0
	case pb.Compare_GREATER:
		return order > 0
	case pb.Compare_LESS:
		return order < 0
	}
	return true
}

// checkRange validates a range of a transaction. As in etcd, a negative revision counts as compacted after the first
// compaction.
func checkRange(w *mvcc.View, r *pb.RangeRequest) error {
	switch {
	case r.Revision == 0:
		return nil
	case r.Revision > w.Revision:
		return ErrFutureRevision
	case r.Revision < w.CompactRevision:
		return ErrCompacted
	}
	return nil
}

// check validates the operations of the chosen branches, in the order in which run executes them.
func (t *writeTxn) check(w *mvcc.View, b *branch) error {
	nested := b.nested
	for _, op := range b.ops {
		var err error
		switch r := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			err = checkRange(w, r.RequestRange)
		case *pb.RequestOp_RequestPut:
			err = t.checkPut(r.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			t.checkDelete(r.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			if r.RequestTxn != nil {
				err = t.check(w, nested[0])
				nested = nested[1:]
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// run executes the operations of a branch, which must have passed check.
func (t *writeTxn) run(b *branch) *wire.TxnResponse {
	resp := &wire.TxnResponse{Succeeded: b.succeeded, Responses: make([]wire.ResponseOp, len(b.ops))}
	nested := b.nested
	for i, op := range b.ops {
		out := &resp.Responses[i]
		switch r := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			if !t.s.awaited {
				continue
			}
			rr, err := t.s.rangeOn(t.s.ctx, t.s.private(t.rev()), r.RequestRange, nil)
			t.unanswered(err)
			out.Range = rr
		case *pb.RequestOp_RequestPut:
			out.Put = t.execPut(r.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			out.DeleteRange = t.execDelete(r.RequestDeleteRange)
		case *pb.RequestOp_RequestTxn:
			if r.RequestTxn != nil {
				out.Txn = t.run(nested[0])
				nested = nested[1:]
			}
		}
	}
	return resp
}

func (s *Store) applyTxn(r *pb.TxnRequest) (*wire.TxnResponse, error) {
	t := s.begin()
	w := s.private(s.rev)
	b, err := decide(w, r, func(pairs []mvcc.Pair) ([][]byte, error) {
		values, err := s.loadAll(s.ctx, pairs)
		t.halt(err)
		return values, err
	})
	if err != nil {
		return nil, err
	}
	if err := t.check(w, b); err != nil {
		return nil, err
	}
	resp := t.run(b)
	t.end()
	s.countTxn(b)
	resp.Header.Revision = t.rev()
	return resp, nil
}

// ReadTxn executes a transaction without writes on the newest published
// state. Errors: as Range.
func (s *Store) ReadTxn(ctx context.Context, r *pb.TxnRequest) (*wire.TxnResponse, error) {
	for {
		w := s.view.Load()
		resp, err := s.readTxnOn(ctx, w, r)
		if !errors.Is(err, errRowGone) || s.view.Load() == w {
			return resp, err
		}
	}
}

func (s *Store) readTxnOn(ctx context.Context, w *mvcc.View, r *pb.TxnRequest) (*wire.TxnResponse, error) {
	b, err := decide(w, r, func(pairs []mvcc.Pair) ([][]byte, error) { return s.loadAll(ctx, pairs) })
	if err != nil {
		return nil, err
	}
	t := &writeTxn{s: s, begin: w.Revision}
	if err := t.check(w, b); err != nil {
		return nil, err
	}
	resp, err := s.readBranch(ctx, w, b)
	if err != nil {
		return nil, err
	}
	s.countTxn(b)
	resp.Header.Revision = w.Revision
	return resp, nil
}

func (s *Store) readBranch(ctx context.Context, w *mvcc.View, b *branch) (*wire.TxnResponse, error) {
	resp := &wire.TxnResponse{Succeeded: b.succeeded, Responses: make([]wire.ResponseOp, len(b.ops))}
	nested := b.nested
	for i, op := range b.ops {
		switch r := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			rr, err := s.rangeOn(ctx, w, r.RequestRange, nil)
			if err != nil {
				return nil, err
			}
			resp.Responses[i].Range = rr
		case *pb.RequestOp_RequestTxn:
			if r.RequestTxn == nil {
				continue
			}
			nr, err := s.readBranch(ctx, w, nested[0])
			if err != nil {
				return nil, err
			}
			resp.Responses[i].Txn = nr
			nested = nested[1:]
		default:
			return nil, ErrUnsupported
		}
	}
	return resp, nil
}
