// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"google.golang.org/grpc"
)

// recorder is a KV service that records the last transaction and returns an error.
type recorder struct {
	pb.KVClient
	last *pb.TxnRequest
}

func (r *recorder) Txn(_ context.Context, in *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	r.last = in
	return nil, errors.New("recorded")
}

// TestVital checks the transactions that etcd's client sends for the calls of kube-apiserver's storage, and others that
// resemble them.
func TestVital(t *testing.T) {
	const nodeLease = "/registry/leases/kube-node-lease/n1"
	ctx := context.Background()
	var sent recorder
	etcd := clientv3.NewCtxClient(ctx)
	etcd.KV = clientv3.NewKVFromKVClient(&sent, etcd)
	client := kubernetes.Client{Client: etcd}

	// update is how kube-apiserver changes an object that it has read at a revision; 0 creates it.
	update := func(key string, revision int64, size int) *pb.TxnRequest {
		client.OptimisticPut(ctx, key, make([]byte, size), revision, kubernetes.PutOptions{GetOnFailure: true})
		return sent.last
	}
	txn := func(compare clientv3.Cmp, then []clientv3.Op, or ...clientv3.Op) *pb.TxnRequest {
		etcd.KV.Txn(ctx).If(compare).Then(then...).Else(or...).Commit()
		return sent.last
	}
	ops := func(ops ...clientv3.Op) []clientv3.Op { return ops }
	modRevision := clientv3.Compare(clientv3.ModRevision(nodeLease), "=", 5)
	put, get := clientv3.OpPut(nodeLease, "v"), clientv3.OpGet(nodeLease)
	record := clientv3.OpPut(compactKey, "812")

	for name, tc := range map[string]struct {
		txn  *pb.TxnRequest
		want bool
	}{
		"a node's lease":           {update(nodeLease, 7, 300), true},
		"under another prefix":     {update("/k8s/east/leases/kube-node-lease/n1", 7, 300), true},
		"the controller manager's": {update("/registry/leases/kube-system/kube-controller-manager", 7, 300), true},
		"without an else branch":   {txn(modRevision, ops(put)), true},
		"the record of the compactor": {
			txn(clientv3.Compare(clientv3.Version(compactKey), "=", 4), ops(record), clientv3.OpGet(compactKey)), true},

		"a new node's lease":           {update(nodeLease, 0, 300), false},
		"somebody's lease":             {update("/registry/leases/default/n1", 7, 300), false},
		"a lease that has grown":       {update(nodeLease, 7, maxVitalBytes+1), false},
		"a node":                       {update("/registry/minions/n1", 7, 300), false},
		"a pod that is called so":      {update("/registry/pods/kube-node-lease/leases", 7, 300), false},
		"a key that is not Kubernetes": {update("leases/kube-node-lease", 7, 0), false},
		"a record by mod revision":     {update(compactKey, 7, 3), false},

		"the empty transaction":       {&pb.TxnRequest{}, false},
		"a transaction of no content": {&pb.TxnRequest{Compare: []*pb.Compare{{}}, Success: []*pb.RequestOp{{}}}, false},
		"a deletion":                  {txn(modRevision, ops(clientv3.OpDelete(nodeLease)), get), false},
		"a creation without a read":   {txn(clientv3.Compare(clientv3.ModRevision(nodeLease), "=", 0), ops(put)), false},
		"an update of another key":    {txn(modRevision, ops(record), get), false},
		"a read of another key":       {txn(modRevision, ops(put), clientv3.OpGet("b")), false},
		"a read of many keys":         {txn(modRevision, ops(put), clientv3.OpGet(nodeLease, clientv3.WithPrefix())), false},
		"a write on failure":          {txn(modRevision, ops(put), put), false},
		"two writes":                  {txn(modRevision, ops(put, record), get), false},
		"a put with prev_kv":          {txn(modRevision, ops(clientv3.OpPut(nodeLease, "v", clientv3.WithPrevKV())), get), false},
		"a greater revision":          {txn(clientv3.Compare(clientv3.ModRevision(nodeLease), ">", 5), ops(put), get), false},
		"a comparison of the value":   {txn(clientv3.Compare(clientv3.Value(nodeLease), "=", "x"), ops(put), get), false},
		"a comparison of the version": {txn(clientv3.Compare(clientv3.Version(nodeLease), "=", 1), ops(put), get), false},
		"a comparison of many keys":   {txn(modRevision.WithPrefix(), ops(put), get), false},
	} {
		if got := Vital(tc.txn); got != tc.want {
			t.Errorf("%s: %v: %v", name, got, tc.txn)
		}
	}
}
