// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"keelson.io/keelson/test/harness"
)

// testTimeout ends a test that hangs.
const testTimeout = 3 * time.Minute

// limited returns the context of a test that must not hang.
func limited(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// rootPassword is that of the user root, whom fill creates.
const rootPassword = "secret"

// rootClient connects to a server as the user root, as soon as the server serves clients. /health does not tell when:
// a server with an alarm is never healthy.
func rootClient(ctx context.Context, t *testing.T, s *harness.Server) *clientv3.Client {
	t.Helper()
	for {
		c, err := clientv3.New(clientv3.Config{
			Endpoints: []string{s.Endpoint()}, DialTimeout: time.Second, Logger: zap.NewNop(), Username: "root", Password: rootPassword,
		})
		if err == nil {
			t.Cleanup(func() { c.Close() })
			return c
		}
		select {
		case <-s.Exited():
			t.Fatalf("%s %s has ended", s.Kind(), s.Name())
		default:
			pause(ctx, t, fmt.Sprintf("%s %s serves clients: %v", s.Kind(), s.Name(), err))
		}
	}
}

// fill uses every feature that leaves something in a store. It ends with an alarm and a compaction.
func fill(ctx context.Context, t *testing.T, s *harness.Server) {
	t.Helper()
	c := s.Client(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for id := range clientv3.LeaseID(3) {
		_, err := c.Do(ctx, clientv3.OpPut(fmt.Sprint("before-lease/", id), ""))
		must(err)
		lease, err := c.Grant(ctx, 1000+int64(id))
		must(err)
		_, err = c.Put(ctx, fmt.Sprint("leased/", id), "value", clientv3.WithLease(lease.ID))
		must(err)
		if id == 1 {
			_, err = c.Revoke(ctx, lease.ID)
			must(err)
		}
	}
	var revision int64
	for i := range 60 {
		_, err := c.Put(ctx, fmt.Sprint("key/", i%20), fmt.Sprint("value ", i))
		must(err)
		txn, err := c.Txn(ctx).If(clientv3.Compare(clientv3.Version("key/1"), ">", 1)).
			Then(clientv3.OpPut(fmt.Sprint("txn/", i%7), ""), clientv3.OpDelete(fmt.Sprint("key/", i%5)), clientv3.OpPut("counter", fmt.Sprint(i))).
			Else(clientv3.OpPut("else", "x")).Commit()
		must(err)
		revision = txn.Header.Revision
		if i == 20 {
			_, err := c.Compact(ctx, revision-10, clientv3.WithCompactPhysical())
			must(err)
		}
	}
	_, err := c.RoleAdd(ctx, "reader")
	must(err)
	_, err = c.RoleGrantPermission(ctx, "reader", "key/", clientv3.GetPrefixRangeEnd("key/"), clientv3.PermissionType(clientv3.PermRead))
	must(err)
	for _, user := range []string{"root", "alice"} {
		_, err = c.UserAdd(ctx, user, rootPassword)
		must(err)
	}
	_, err = c.RoleAdd(ctx, "root")
	must(err)
	_, err = c.UserGrantRole(ctx, "root", "root")
	must(err)
	_, err = c.UserGrantRole(ctx, "alice", "reader")
	must(err)
	// A keelson would disarm an alarm of its own.
	_, err = pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: 1, Alarm: pb.AlarmType_NOSPACE,
	})
	must(err)
	_, err = c.AuthEnable(ctx)
	must(err)
	_, err = rootClient(ctx, t, s).Compact(ctx, revision-5)
	must(err)
}

// content is what clients see of a member.
type content struct {
	Cluster, Member, AuthRevision uint64
	Revision, CompactRevision     int64
	Keys                          int64
	Hash                          uint32
	Members, Alarms, Leases       []string
	Users, Roles                  []string
}

// contentOf reads the content of a member with a vote.
func contentOf(ctx context.Context, t *testing.T, s *harness.Server) content {
	t.Helper()
	c := rootClient(ctx, t, s)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s %s: %v", s.Kind(), s.Name(), err)
		}
	}
	all, err := c.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithCountOnly())
	must(err)
	out := content{Cluster: all.Header.ClusterId, Member: all.Header.MemberId, Revision: all.Header.Revision, Keys: all.Count}
	hash, err := c.HashKV(ctx, s.Endpoint(), out.Revision)
	must(err)
	out.Hash, out.CompactRevision = hash.Hash, hash.CompactRevision
	members, err := c.MemberList(ctx)
	must(err)
	for _, m := range members.Members {
		out.Members = append(out.Members, m.String())
	}
	alarms, err := c.AlarmList(ctx)
	must(err)
	for _, a := range alarms.Alarms {
		out.Alarms = append(out.Alarms, (*pb.AlarmMember)(a).String())
	}
	leases, err := c.Leases(ctx)
	must(err)
	for _, l := range leases.Leases {
		ttl, err := c.TimeToLive(ctx, l.ID, clientv3.WithAttachedKeys())
		must(err)
		out.Leases = append(out.Leases, fmt.Sprintf("%x %d %t %s", ttl.ID, ttl.GrantedTTL, ttl.TTL > 900, ttl.Keys))
	}
	auth, err := c.AuthStatus(ctx)
	must(err)
	out.AuthRevision = auth.AuthRevision
	users, err := c.UserList(ctx)
	must(err)
	for _, name := range users.Users {
		user, err := c.UserGet(ctx, name)
		must(err)
		out.Users = append(out.Users, fmt.Sprint(name, user.Roles))
	}
	roles, err := c.RoleList(ctx)
	must(err)
	for _, name := range roles.Roles {
		if name == "root" {
			continue // etcd 3.5 does not tell its permissions
		}
		role, err := c.RoleGet(ctx, name)
		must(err)
		out.Roles = append(out.Roles, fmt.Sprint(name, role.Perm))
	}
	return out
}

// wantContent compares a member with what it was.
func wantContent(ctx context.Context, t *testing.T, s *harness.Server, want content) {
	t.Helper()
	if diff := cmp.Diff(want, contentOf(ctx, t, s)); diff != "" {
		t.Errorf("%s %s: (-before +after)\n%s", s.Kind(), s.Name(), diff)
	}
}
