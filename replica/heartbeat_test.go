// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

func TestIsNodeHeartbeat(t *testing.T) {
	const lease = "/registry/leases/kube-node-lease/n1"
	put := func(key string) *pb.PutRequest { return &pb.PutRequest{Key: []byte(key), Value: []byte(lease)} }
	update := func(key string, revision int64) *pb.InternalRaftRequest {
		seen := &pb.Compare_ModRevision{ModRevision: revision}
		return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: seen}},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put(key)}}},
		}}
	}
	for name, c := range map[string]struct {
		request *pb.InternalRaftRequest
		want    bool
	}{
		"an update":         {update(lease, 7), true},
		"a plain put":       {&pb.InternalRaftRequest{Put: put(lease)}, true},
		"a creation":        {update(lease, 0), false},
		"a leader election": {update("/registry/leases/kube-system/kube-scheduler", 7), false},
		"another resource":  {&pb.InternalRaftRequest{Put: put("/registry/configmaps/kube-node-lease/c")}, false},
		"a deletion":        {&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte(lease)}}, false},
	} {
		entry, err := proto.Marshal(c.request)
		if err != nil {
			t.Fatal(err)
		}
		if got := IsNodeHeartbeat(entry); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
		if IsNodeHeartbeat(entry[:len(entry)-1]) {
			t.Errorf("%s counts although it is cut short", name)
		}
	}
}
