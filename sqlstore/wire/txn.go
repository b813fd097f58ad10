// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package wire

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// maxEntryDepth bounds the nesting of messages in an entry, including the entry itself. It is protobuf's own bound.
	maxEntryDepth = protowire.DefaultRecursionLimit
	// MaxRequestDepth bounds the nesting of messages in a client's request, including the request itself. The entry
	// around the request adds one level.
	MaxRequestDepth = maxEntryDepth - 1
)

// UnmarshalTxn decodes a TxnRequest into m and replaces m's content. All keys and values alias data. m may refer to
// memory, and is then valid until memory is used again. Error: ErrTooManyParts if the transaction and its nested ones
// have more than maxParts comparisons and operations.
func UnmarshalTxn(data []byte, m *pb.TxnRequest, maxParts int, memory *TxnMemory) error {
	m.Reset()
	return mergeTxn(data, m, MaxRequestDepth, &maxParts, memory)
}

// mergeTxn decodes a transaction whose messages nest at most depth levels, including the transaction itself. It
// subtracts the number of comparisons and operations from parts. memory may be nil.
func mergeTxn(data []byte, m *pb.TxnRequest, depth int, parts *int, memory *TxnMemory) error {
	if depth < 1 {
		return ErrTooDeep
	}
	spares, err := reserveTxn(data, m, parts, memory)
	if err != nil {
		return err
	}
	c := cursor{buf: data}
	for tag := c.next(); tag != 0; tag = c.next() {
		c.element(tag)
		switch tag {
		case 1<<3 | lenType:
			if depth < 2 {
				return ErrTooDeep
			}
			compare := take(&spares.compare)
			m.Compare = append(m.Compare, &compare.compare)
			c.fail(mergeCompare(c.view(), compare))
		case 2<<3 | lenType:
			data := c.view()
			op := newRequestOp(data, &spares)
			m.Success = append(m.Success, op)
			c.fail(mergeRequestOp(data, op, depth-1, parts))
		case 3<<3 | lenType:
			data := c.view()
			op := newRequestOp(data, &spares)
			m.Failure = append(m.Failure, op)
			c.fail(mergeRequestOp(data, op, depth-1, parts))
		default:
			c.unknown(tag)
		}
	}
	return c.verdict()
}

// TxnMemory is memory for the parts of Kubernetes' usual transaction: one compare, one write on success, and one read
// on failure. Transactions that are decoded one after the other can use it again.
type TxnMemory struct {
	compares [1]*pb.Compare
	ops      [2]*pb.RequestOp
	compare  compareMod
	put      putOp
	get      rangeOp
}

// spareParts are allocated parts of a transaction that are not used yet.
type spareParts struct {
	compare *compareMod
	put     *putOp
	get     *rangeOp
}

// take returns the spare part on the first call, and a new part on later calls.
func take[T any](spare **T) *T {
	part := *spare
	if part == nil {
		return new(T)
	}
	*spare = nil
	return part
}

// reserveTxn allocates m's lists with the capacity that data needs, and returns the other parts that it has allocated.
// It does not read nested transactions, because they would then be read once for each level above them.
func reserveTxn(data []byte, m *pb.TxnRequest, parts *int, memory *TxnMemory) (spareParts, error) {
	var compares, success, failure int
	c := cursor{buf: data}
	for tag := c.next(); tag != 0; tag = c.next() {
		switch tag {
		case 1<<3 | lenType:
			compares++
		case 2<<3 | lenType:
			success++
		case 3<<3 | lenType:
			failure++
		}
		c.skip(tag)
	}
	if *parts -= compares + success + failure; *parts < 0 {
		return spareParts{}, ErrTooManyParts
	}
	if c.err != nil || len(m.Compare)+len(m.Success)+len(m.Failure) > 0 {
		return spareParts{}, c.err // lists with elements grow by append
	}
	if compares == 1 && success == 1 && failure <= 1 {
		g := memory
		if g == nil {
			g = new(TxnMemory)
		}
		*g = TxnMemory{}
		m.Compare = g.compares[:0:1]
		m.Success = g.ops[:0:1]
		m.Failure = room(g.ops[1:], failure)
		return spareParts{&g.compare, &g.put, &g.get}, nil
	}
	list := make([]*pb.RequestOp, success+failure)
	m.Compare = room(make([]*pb.Compare, compares), compares)
	m.Success = room(list, success)
	m.Failure = room(list[success:], failure)
	return spareParts{}, nil
}

// room returns an empty list with the first n elements of s as capacity. It returns nil if n is 0, because an absent
// list is nil in protobuf.
func room[T any](s []T, n int) []T {
	if n == 0 {
		return nil
	}
	return s[:0:n]
}

// compareMod is a Compare together with the target that Kubernetes uses, in one allocation.
type compareMod struct {
	compare pb.Compare
	target  pb.Compare_ModRevision
}

func mergeCompare(data []byte, a *compareMod) error {
	m := &a.compare
	c := cursor{buf: data}
	for tag := c.next(); tag != 0; tag = c.next() {
		if number := tag >> 3; number >= 4 && number <= 8 {
			c.single(oneofPlace)
		} else {
			c.single(tag)
		}
		switch tag {
		case 1<<3 | varintType:
			m.Result = pb.Compare_CompareResult(c.enum())
		case 2<<3 | varintType:
			m.Target = pb.Compare_CompareTarget(c.enum())
		case 3<<3 | lenType:
			m.Key = c.bytes()
		case 4<<3 | varintType:
			m.TargetUnion = &pb.Compare_Version{Version: int64(c.varint())}
		case 5<<3 | varintType:
			m.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: int64(c.varint())}
		case 6<<3 | varintType:
			a.target.ModRevision = int64(c.varint())
			m.TargetUnion = &a.target
		case 7<<3 | lenType:
			m.TargetUnion = &pb.Compare_Value{Value: c.view()}
		case 8<<3 | varintType:
			m.TargetUnion = &pb.Compare_Lease{Lease: int64(c.varint())}
		case 64<<3 | lenType:
			m.RangeEnd = c.bytes()
		default:
			c.unknown(tag)
		}
	}
	return c.verdict()
}

// The types below combine an operation, its oneof wrapper and its request in one allocation.
type (
	rangeOp struct {
		op      pb.RequestOp
		union   pb.RequestOp_RequestRange
		request pb.RangeRequest
	}
	putOp struct {
		op      pb.RequestOp
		union   pb.RequestOp_RequestPut
		request pb.PutRequest
	}
	deleteRangeOp struct {
		op      pb.RequestOp
		union   pb.RequestOp_RequestDeleteRange
		request pb.DeleteRangeRequest
	}
	txnOp struct {
		op      pb.RequestOp
		union   pb.RequestOp_RequestTxn
		request pb.TxnRequest
	}
)

// newRequestOp returns an operation with an empty request, which mergeRequestOp fills. The first tag of data determines
// the kind of the request.
func newRequestOp(data []byte, spares *spareParts) *pb.RequestOp {
	if len(data) == 0 {
		return new(pb.RequestOp)
	}
	switch data[0] {
	case 1<<3 | lenType:
		a := take(&spares.get)
		a.union.RequestRange = &a.request
		a.op.Request = &a.union
		return &a.op
	case 2<<3 | lenType:
		a := take(&spares.put)
		a.union.RequestPut = &a.request
		a.op.Request = &a.union
		return &a.op
	case 3<<3 | lenType:
		a := new(deleteRangeOp)
		a.union.RequestDeleteRange = &a.request
		a.op.Request = &a.union
		return &a.op
	case 4<<3 | lenType:
		a := new(txnOp)
		a.union.RequestTxn = &a.request
		a.op.Request = &a.union
		return &a.op
	}
	return new(pb.RequestOp)
}

// mergeRequestOp decodes an operation whose messages nest at most depth levels, including the operation itself.
func mergeRequestOp(data []byte, op *pb.RequestOp, depth int, parts *int) error {
	if depth < 1 {
		return ErrTooDeep
	}
	c := cursor{buf: data}
	for tag := c.next(); tag != 0; tag = c.next() {
		if tag < 1<<3|lenType || tag > 4<<3|lenType || tag&7 != lenType {
			c.unknown(tag)
			continue
		}
		if depth < 2 {
			return ErrTooDeep
		}
		c.single(oneofPlace)
		switch request := c.view(); tag {
		case 1<<3 | lenType:
			union, ok := op.Request.(*pb.RequestOp_RequestRange)
			if !ok {
				union = &pb.RequestOp_RequestRange{RequestRange: new(pb.RangeRequest)}
				op.Request = union
			}
			c.fail(mergeRange(request, union.RequestRange))
		case 2<<3 | lenType:
			union, ok := op.Request.(*pb.RequestOp_RequestPut)
			if !ok {
				union = &pb.RequestOp_RequestPut{RequestPut: new(pb.PutRequest)}
				op.Request = union
			}
			c.fail(mergePut(request, union.RequestPut))
		case 3<<3 | lenType:
			union, ok := op.Request.(*pb.RequestOp_RequestDeleteRange)
			if !ok {
				union = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: new(pb.DeleteRangeRequest)}
				op.Request = union
			}
			c.fail(mergeDeleteRange(request, union.RequestDeleteRange))
		case 4<<3 | lenType:
			union, ok := op.Request.(*pb.RequestOp_RequestTxn)
			if !ok {
				union = &pb.RequestOp_RequestTxn{RequestTxn: new(pb.TxnRequest)}
				op.Request = union
			}
			c.fail(mergeTxn(request, union.RequestTxn, depth-1, parts, nil))
		}
	}
	return c.verdict()
}
