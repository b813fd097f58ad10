// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"cmp"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/wire"
)

// etcd 3.5 and 3.6 apply two kinds of transactions that keelson and etcd 3.7 refuse, so that the members' data differ:
//
//   - They drop the outermost ranges of a transaction that another member has proposed. So they do not notice a range
//     at a compacted or future revision, and do the writes.
//   - Under a NOSPACE alarm they look for puts only among the outermost operations.
//
// Such a transaction enters the log as the only operation of another one, which has no comparison. Its ranges are then
// not the outermost. If it has a put, the outer branch that is never taken has one, too.

// mustEnclose reports whether a transaction is of one of these kinds. kube-apiserver sends neither.
func mustEnclose(r *pb.TxnRequest) bool {
	if !allOps(r, func(op *pb.RequestOp) bool { return op.GetRequestRange().GetRevision() == 0 }) {
		return true
	}
	return allOps(r, func(op *pb.RequestOp) bool { return op.GetRequestPut() == nil }) && firstPut(r) != nil
}

// enclose returns the proposal of a transaction around r. The response to r is the only one within its response.
func enclose(r *pb.TxnRequest) (proposal, error) {
	outer := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}}}
	if put := firstPut(r); put != nil {
		// With a key that r puts, it needs no further permission.
		outer.Failure = []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: put.Key}}}}
	}
	raw, err := proto.Marshal(outer)
	if err != nil {
		return nil, err
	}
	if wire.UnmarshalTxn(raw, new(pb.TxnRequest), math.MaxInt, nil) != nil {
		return nil, rpctypes.ErrGRPCTooManyOps // it nests deeper than a member can decode
	}
	return encoded{wire.KindTxn, raw}, nil
}

// firstPut returns a put of a transaction, in any branch and at any depth, or nil.
func firstPut(r *pb.TxnRequest) *pb.PutRequest {
	for _, branch := range [2][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range branch {
			if put := cmp.Or(op.GetRequestPut(), firstPut(op.GetRequestTxn())); put != nil {
				return put
			}
		}
	}
	return nil
}
