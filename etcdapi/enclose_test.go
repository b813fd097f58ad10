// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"keelson.io/keelson/sqlstore/wire"
)

// kube-apiserver's update enters the log as it is, and finding that out allocates nothing.
func TestUpdateIsNotEnclosed(t *testing.T) {
	key := []byte(nodeLease)
	r := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
	}
	var enclosed bool
	if n := testing.AllocsPerRun(10, func() { enclosed = mustEnclose(r) }); n > 0 || enclosed {
		t.Errorf("enclosed: %v, with %v allocations", enclosed, n)
	}
}

// With a huge --max-txn-ops, a request may nest as deep as members can decode. It must not get deeper in the log.
func TestEnclosedDepthIsBounded(t *testing.T) {
	r := new(pb.TxnRequest)
	for range wire.MaxRequestDepth / 2 {
		r = &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}}}
	}
	if _, err := enclose(r); !errors.Is(err, rpctypes.ErrGRPCTooManyOps) {
		t.Errorf("the deepest request: %v", err)
	}
	if _, err := enclose(r.Success[0].GetRequestTxn()); err != nil {
		t.Errorf("one level less: %v", err)
	}
}
