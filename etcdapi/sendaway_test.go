// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"testing"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"keelson.io/keelson/etcdapi/codec"
	"keelson.io/keelson/raftlog/health"
	"keelson.io/keelson/sqlstore/sqldb"
)

// TestOnlyUntouchedWritesAreSentAway lets the member fall sick while a handler runs, which may have proposed by then.
func TestOnlyUntouchedWritesAreSentAway(t *testing.T) {
	t.Parallel()
	put := []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: new(pb.PutRequest)}}}
	nested := []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Failure: put}}}}
	for _, call := range []struct {
		method  string
		request any
		reads   bool
	}{
		{pb.KV_Range_FullMethodName, new(codec.Range), true},
		{pb.KV_Txn_FullMethodName, new(codec.Txn), true},
		{pb.KV_Txn_FullMethodName, &codec.Txn{Msg: pb.TxnRequest{Failure: put}}, false},
		{pb.KV_Txn_FullMethodName, &codec.Txn{Msg: pb.TxnRequest{Success: nested}}, false},
		{pb.KV_Put_FullMethodName, new(codec.Put), false},
		{pb.KV_DeleteRange_FullMethodName, new(codec.DeleteRange), false},
		{pb.Lease_LeaseGrant_FullMethodName, new(pb.LeaseGrantRequest), false},
		{"/v3lockpb.Lock/Lock", struct{}{}, false},
	} {
		for _, failure := range []error{errTimeout, sqldb.ErrCorrupt} {
			g, _ := testGate(t, &stubLog{}, clockwork.NewRealClock())
			g.hasOthers = func() bool { return true }
			info := &grpc.UnaryServerInfo{FullMethod: call.method}
			handled := 0
			handler := func(context.Context, any) (any, error) {
				handled++
				g.verdict.set(health.Verdict{Refuses: true, Withholds: true})
				return nil, grpcError(failure)
			}
			if _, err := g.interceptUnary(incoming(), call.request, info, handler); errors.Is(err, errSentAway) != call.reads {
				t.Errorf("%s fails with %v, and the client gets %v", call.method, failure, err)
			}
			if _, err := g.interceptUnary(incoming(), call.request, info, handler); !errors.Is(err, errSentAway) || handled != 1 {
				t.Errorf("%s on a sick member: %v, after %d calls of the handler", call.method, err, handled)
			}
		}
	}
}
