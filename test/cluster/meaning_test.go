// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/test/harness"
)

// TestEntriesMeanTheSame sends requests to a keelson in a cluster with etcd 3.5, 3.6 and 3.7. Whether it accepts or
// refuses them, all members must live on and hold the same. The steps share the cluster, so a failure ends them.
func TestEntriesMeanTheSame(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMixed(t, []harness.Kind{harness.Keelson, harness.Etcd35, harness.Etcd36, harness.Etcd}, harness.Options{}, nil)
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	conn := members[0].Conn(t)
	for _, step := range []struct {
		name string
		run  func(context.Context, *testing.T, *grpc.ClientConn)
	}{
		{"empty end of a range", sendEmptyRangeEnd},
		{"range at a missing revision", sendRangeAtMissingRevision},
		{"nested put under an alarm", sendNestedPutUnderAlarm},
		{"unknown alarm", sendUnknownAlarm},
		{"random spellings", sendRandomSpellings},
	} {
		if !t.Run(step.name, func(t *testing.T) {
			step.run(ctx, t, conn)
			want := holdings(ctx, t, members[0])
			for _, m := range members[1:] {
				if got := holdings(ctx, t, m); got != want {
					t.Errorf("%s holds\n%s\nand keelson\n%s", m.Kind(), got, want)
				}
			}
		}) {
			return
		}
	}
}

// holdings describes a member's history, leases and roles.
func holdings(ctx context.Context, t *testing.T, m *harness.Server) string {
	t.Helper()
	c := m.Client(t)
	auth, authErr := c.AuthStatus(ctx) // goes through the log, so the member has applied all earlier entries
	role, _ := c.RoleGet(ctx, "a")     // it may be missing
	hash, hashErr := c.HashKV(ctx, m.Endpoint(), 0)
	leases, leasesErr := c.Leases(ctx)
	if err := errors.Join(authErr, hashErr, leasesErr); err != nil {
		t.Fatalf("%s: %v", m.Kind(), err)
	}
	var ids []int64
	for _, lease := range leases.Leases {
		ids = append(ids, int64(lease.ID))
	}
	slices.Sort(ids)
	return fmt.Sprintf("revision %d, compacted at %d, hash %d, leases %v, revision of roles %d, permissions %v", hash.Header.Revision,
		hash.CompactRevision, hash.Hash, ids, auth.AuthRevision, (*pb.AuthRoleGetResponse)(role).GetPerm())
}

func invokeRaw(ctx context.Context, conn *grpc.ClientConn, method string, request []byte) error {
	return conn.Invoke(ctx, method, request, new([]byte), grpc.ForceCodec(rawCodec{}))
}

func rangeOp(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

func txnOp(r *pb.TxnRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: r}}
}

func sendEmptyRangeEnd(ctx context.Context, t *testing.T, conn *grpc.ClientConn) {
	kv := pb.NewKVClient(conn)
	for _, key := range []string{"a", "b", "c"} {
		mustPut(t, kv, key, "value")
	}
	if err := invokeRaw(ctx, conn, pb.KV_DeleteRange_FullMethodName, []byte("\x0a\x01a\x12\x00")); err != nil {
		t.Fatal(err)
	}
	if left, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("z")}); err != nil || left.Count != 2 {
		t.Errorf("left: %v, %v", left, err)
	}
}

func sendRangeAtMissingRevision(ctx context.Context, t *testing.T, conn *grpc.ClientConn) {
	kv := pb.NewKVClient(conn)
	last := mustPut(t, kv, "a", "old")
	if _, err := kv.Compact(ctx, &pb.CompactionRequest{Revision: last}); err != nil {
		t.Fatal(err)
	}
	readAndPut := func(revision int64) (*pb.TxnResponse, error) {
		return kv.Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: []byte("a")}}, // the key has no version: false
			Failure: []*pb.RequestOp{putOp(change{key: "a", value: "new"}), rangeOp(&pb.RangeRequest{Key: []byte("a"), Revision: revision})},
		})
	}
	for revision, want := range map[int64]error{last - 1: rpctypes.ErrGRPCCompacted, last + 9: rpctypes.ErrGRPCFutureRev} {
		if _, err := readAndPut(revision); !errors.Is(err, want) {
			t.Errorf("at revision %d: %v, want %v", revision, err, want)
		}
	}
	resp, err := readAndPut(last)
	if err != nil || resp.Succeeded || resp.Header.Revision != last+1 || len(resp.Responses) != 2 ||
		string(resp.Responses[1].GetResponseRange().GetKvs()[0].Value) != "old" {
		t.Errorf("at revision %d, which exists: %v, %v", last, resp, err)
	}
}

func sendNestedPutUnderAlarm(ctx context.Context, t *testing.T, conn *grpc.ClientConn) {
	request := &pb.TxnRequest{Success: []*pb.RequestOp{txnOp(&pb.TxnRequest{Success: []*pb.RequestOp{putOp(change{key: "a", value: "nested"})}})}}
	for _, step := range []struct {
		action pb.AlarmRequest_AlarmAction
		want   error
	}{{pb.AlarmRequest_ACTIVATE, rpctypes.ErrGRPCNoSpace}, {pb.AlarmRequest_DEACTIVATE, nil}} {
		alarm := &pb.AlarmRequest{Action: step.action, MemberID: 1, Alarm: pb.AlarmType_NOSPACE}
		if _, err := pb.NewMaintenanceClient(conn).Alarm(ctx, alarm); err != nil {
			t.Fatal(err)
		}
		if _, err := pb.NewKVClient(conn).Txn(ctx, request); !errors.Is(err, step.want) {
			t.Errorf("after %v: %v, want %v", step.action, err, step.want)
		}
	}
}

func sendUnknownAlarm(ctx context.Context, t *testing.T, conn *grpc.ClientConn) {
	for action, want := range map[pb.AlarmRequest_AlarmAction]codes.Code{
		pb.AlarmRequest_ACTIVATE: codes.InvalidArgument, pb.AlarmRequest_DEACTIVATE: codes.OK, 77: codes.InvalidArgument,
	} {
		if _, err := pb.NewMaintenanceClient(conn).Alarm(ctx, &pb.AlarmRequest{Action: action, MemberID: 1, Alarm: 77}); status.Code(err) != want {
			t.Errorf("%v: %v, want %v", action, err, want)
		}
	}
}

func sendRandomSpellings(ctx context.Context, t *testing.T, conn *grpc.ClientConn) {
	s := &speller{Rand: rand.New(rand.NewPCG(2, 2))}
	accepted := make(map[string]int)
	for range 100 {
		for _, r := range s.requests() {
			switch err := invokeRaw(ctx, conn, r.method, s.spell(r.message)); status.Code(err) {
			case codes.OK:
				accepted[r.method]++
			case codes.Internal, codes.Unavailable, codes.DeadlineExceeded:
				t.Fatalf("%s {%v}: %v", r.method, r.message, err)
			}
		}
	}
	for _, r := range s.requests() {
		if accepted[r.method] == 0 {
			t.Errorf("no request of %s was accepted", r.method)
		}
	}
}

type call struct {
	method  string
	message proto.Message
}

// requests returns random requests about a few keys, leases and one role. Most of them are valid.
func (s *speller) requests() []call {
	permission := &authpb.Permission{PermType: authpb.Permission_Type(s.IntN(5) - 1), Key: s.key(), RangeEnd: s.end()}
	return []call{
		{pb.KV_Put_FullMethodName, s.put()},
		{pb.KV_Put_FullMethodName, s.put()},
		{pb.KV_Txn_FullMethodName, s.txn(2)},
		{pb.KV_Txn_FullMethodName, s.txn(2)},
		{pb.KV_DeleteRange_FullMethodName, &pb.DeleteRangeRequest{Key: s.key(), RangeEnd: s.end(), PrevKv: s.IntN(2) == 0}},
		{pb.Lease_LeaseGrant_FullMethodName, &pb.LeaseGrantRequest{ID: 1 + s.Int64N(3), TTL: 3600}},
		{pb.Lease_LeaseRevoke_FullMethodName, &pb.LeaseRevokeRequest{ID: s.Int64N(9)}},
		{pb.Auth_RoleAdd_FullMethodName, &pb.AuthRoleAddRequest{Name: string(s.key())}},
		{pb.Auth_RoleGrantPermission_FullMethodName, &pb.AuthRoleGrantPermissionRequest{Name: "a", Perm: permission}},
		{pb.Auth_RoleRevokePermission_FullMethodName, &pb.AuthRoleRevokePermissionRequest{Role: "a", Key: s.key(), RangeEnd: s.end()}},
	}
}

func (s *speller) key() []byte { return []byte{'a' + byte(s.IntN(6))} }

// end returns the end of a range. It is never "\0": every etcd panics at some transactions with it, see test/model.
func (s *speller) end() []byte { return [][]byte{nil, nil, nil, s.key()}[s.IntN(4)] }

func (s *speller) put() *pb.PutRequest {
	if s.IntN(8) == 0 {
		return &pb.PutRequest{Key: s.key(), IgnoreValue: true, IgnoreLease: s.IntN(2) == 0}
	}
	return &pb.PutRequest{Key: s.key(), Value: s.end(), Lease: s.Int64N(2) * s.Int64N(3), PrevKv: s.IntN(2) == 0}
}

func (s *speller) txn(depth int) *pb.TxnRequest {
	r := new(pb.TxnRequest)
	for range s.IntN(2) {
		compare := new(pb.Compare)
		s.fill(compare.ProtoReflect(), 0) // also with targets and results that have no name
		compare.Key, compare.RangeEnd = s.key(), s.end()
		r.Compare = append(r.Compare, compare)
	}
	for _, branch := range []*[]*pb.RequestOp{&r.Success, &r.Failure} {
		for range s.IntN(3) {
			op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: s.put()}}
			switch kind := s.IntN(5); {
			case kind == 0:
				op = rangeOp(&pb.RangeRequest{Key: s.key(), RangeEnd: s.end(), Revision: []int64{0, -1, 1, 50, 1 << 40}[s.IntN(5)]})
			case kind == 1:
				op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: s.key(), RangeEnd: s.end()}}
			case kind == 2 && depth > 0:
				op = txnOp(s.txn(depth - 1))
			}
			*branch = append(*branch, op)
		}
	}
	return r
}
