// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"fmt"
	"math"
	"reflect"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"go.etcd.io/etcd/api/v3/membershippb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
)

// FuzzEntry has two state machines apply any bytes as entries, the second one entry at a time: both are the same
// afterwards, and so is one that is opened again.
func FuzzEntry(f *testing.F) {
	for _, r := range []*pb.InternalRaftRequest{
		{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: math.MaxUint64, Alarm: 77}},
		{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: "3.7"}},
		{ClusterMemberAttrSet: &membershippb.ClusterMemberAttrSetRequest{Member_ID: 1, MemberAttributes: &membershippb.Attributes{Name: "\x00"}}},
		{DowngradeInfoSet: &membershippb.DowngradeInfoSetRequest{Enabled: true, Ver: "x"}},
		{LeaseGrant: &pb.LeaseGrantRequest{ID: -1, TTL: math.MinInt64}}, {LeaseRevoke: &pb.LeaseRevokeRequest{ID: -1}},
		{LeaseCheckpoint: &pb.LeaseCheckpointRequest{Checkpoints: []*pb.LeaseCheckpoint{{ID: -1, Remaining_TTL: math.MaxInt64}, {}}}},
		{Put: &pb.PutRequest{Lease: -1}}, {Txn: &pb.TxnRequest{Success: []*pb.RequestOp{{}}}}, {Compaction: &pb.CompactionRequest{Revision: -1}},
		{AuthUserAdd: &pb.AuthUserAddRequest{Name: "u", HashedPassword: "x"}}, {AuthEnable: &pb.AuthEnableRequest{}},
		{Authenticate: &pb.InternalAuthenticateRequest{Name: "u"}}, {AuthRoleAdd: &pb.AuthRoleAddRequest{}},
		{AuthRoleGrantPermission: &pb.AuthRoleGrantPermissionRequest{}}, {DowngradeVersionTest: &pb.DowngradeVersionTestRequest{}}, {},
	} {
		data, err := proto.Marshal(r)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data, data)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		entries := []raftlog.Entry{{Index: 1, Term: 1, Data: first}, {Index: 2, Term: 1, Data: second}}
		dir := t.TempDir()
		together := newMachine(t, dir)
		together.Apply(entries, nil)
		state := stateOf(together.store)
		apart := newMachine(t, t.TempDir())
		for _, e := range entries {
			apart.Apply([]raftlog.Entry{e}, nil)
		}
		want, err := together.store.HashKV(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		got, err := apart.store.HashKV(t.Context(), 0)
		if err != nil || got != want {
			t.Fatalf("%+v, and %+v when applied apart (%v)", want, got, err)
		}
		if (together.Err() == nil) != (apart.Err() == nil) {
			t.Fatalf("%v, and %v when applied apart", together.Err(), apart.Err())
		}
		if together.Err() != nil {
			return
		}
		if err := together.store.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := stateOf(newMachine(t, dir).store); !reflect.DeepEqual(got, state) {
			t.Fatalf("opened again: %+v, was %+v", got, state)
		}
	})
}

// stateOf is what a store holds besides keys.
func stateOf(s *sqlstore.Store) []any {
	return []any{s.Revision(), s.CompactRevision(), fmt.Sprint(s.Alarms(pb.AlarmType_NONE)), s.ClusterVersion(), s.Downgrade(), fmt.Sprint(s.Leases())}
}

// FuzzConfChange has any bytes be the member that a change of membership carries.
func FuzzConfChange(f *testing.F) {
	for _, context := range []string{
		`{"id":1,"peerURLs":["http://a:2380"]}`, `{"id":1,"peerURLs":["http://b:2380"],"isPromote":true}`, `{"id":1,"isLearner":true,"peerURLs":[""]}`,
		`{"id":18446744073709551615,"name":"n","clientURLs":null}`, `null`, `[]`, `{"id":-1}`,
	} {
		f.Add(int32(0), uint64(1), []byte(context))
		f.Add(int32(2), uint64(2), []byte(context))
	}
	f.Fuzz(func(t *testing.T, kind int32, id uint64, context []byte) {
		m := newMachine(t, t.TempDir())
		founder := memberChange(t, 1, raftpb.ConfChangeAddNode, member(2, "http://a:2380"))
		if err := m.ApplyConfChange(founder, &raftpb.ConfState{Voters: []uint64{2}}); err != nil {
			t.Fatal(err)
		}
		change := raftlog.ConfChange{
			Index: 2, Term: 1, Context: context, Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeType(kind).Enum(), NodeId: &id}},
		}
		if m.CheckConfChange(change) != nil {
			return
		}
		if err := m.ApplyConfChange(change, &raftpb.ConfState{Voters: []uint64{id, 2}}); err != nil {
			t.Fatalf("passed its check: %v", err)
		}
		if _, err := m.SnapshotData(); err != nil {
			t.Fatal(err)
		}
	})
}
