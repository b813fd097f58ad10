// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// bounded returns a context that ends a test which hangs.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// await waits for a condition.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for ctx := bounded(t); !done(); <-time.After(50 * time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// must returns a response. A failed request ends the test, when the function is called with it.
func must[T any](response T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return response
	}
}

// putConfigMap writes an object of 10 kB, and returns the revision.
func putConfigMap(t *testing.T, c *clientv3.Client, name, text string) int64 {
	t.Helper()
	value := fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q,"namespace":"shop"},"data":{"text":%q,"ballast":%q}}`,
		name, text, strings.Repeat("0123456789", 1000))
	return must(c.Put(bounded(t), "/registry/configmaps/shop/"+name, value))(t).Header.Revision
}

// fill writes some of all that a store keeps. Its last writes are behind a compaction, and may be only in the log.
func fill(t *testing.T, c *clientv3.Client, round string) {
	t.Helper()
	ctx := bounded(t)
	lease := must(c.Grant(ctx, 3600))(t).ID
	must(c.Put(ctx, "/registry/events/shop/"+round, "an event", clientv3.WithLease(lease)))(t)
	must(c.Put(ctx, "/empty/"+round, ""))(t)
	must(c.Put(ctx, "/binary/\x00\xff"+round, strings.Repeat("\x00\xfe", 500_000)))(t)
	must(c.RoleAdd(ctx, round))(t)
	must(c.RoleGrantPermission(ctx, round, "/a", "/b", clientv3.PermissionType(clientv3.PermRead)))(t)
	must(c.UserAddWithOptions(ctx, round, "", &clientv3.UserAddOptions{NoPassword: true}))(t)
	must(c.UserGrantRole(ctx, round, round))(t)
	for i := range 60 {
		revision := putConfigMap(t, c, fmt.Sprint("c", i%20), fmt.Sprint(round, i))
		if i == 30 {
			must(c.Compact(ctx, revision, clientv3.WithCompactPhysical()))(t)
		}
	}
	must(c.Delete(ctx, "/registry/configmaps/shop/c1", clientv3.WithPrefix()))(t)
}

// data returns the keys, leases, users and roles of a member, as lines. A restore keeps these.
func data(t *testing.T, s *harness.Server) (lines []string) {
	t.Helper()
	ctx := bounded(t)
	c := s.Client(t)
	for _, kv := range must(c.Get(ctx, "/", clientv3.WithPrefix()))(t).Kvs {
		lines = append(lines, fmt.Sprintf("%q %d %d %d %x", kv.Key, kv.CreateRevision, kv.ModRevision, kv.Version, sha256.Sum256(kv.Value)))
		if kv.Lease != 0 {
			lease := must(c.TimeToLive(ctx, clientv3.LeaseID(kv.Lease), clientv3.WithAttachedKeys()))(t)
			lines = append(lines, fmt.Sprintf("lease %x %d %q", lease.ID, lease.GrantedTTL, lease.Keys))
		}
	}
	for _, user := range must(c.UserList(ctx))(t).Users {
		for _, role := range must(c.UserGet(ctx, user))(t).Roles {
			lines = append(lines, fmt.Sprintf("user %s has the role %s", user, role))
			// The text of a whole message differs from program to program.
			for _, p := range must(c.RoleGet(ctx, role))(t).Perm {
				lines = append(lines, fmt.Sprintf("role %s %s %q %q", role, p.PermType, p.Key, p.RangeEnd))
			}
		}
	}
	return lines
}

// content is data with the ids, the revisions, and a hash of all versions since the last compaction.
func content(t *testing.T, s *harness.Server) []string {
	t.Helper()
	lines := data(t, s) // the member has caught up after this
	ctx := bounded(t)
	c := s.Client(t)
	hash := must(c.HashKV(ctx, s.Endpoint(), 0))(t)
	for _, m := range must(c.MemberList(ctx))(t).Members {
		lines = append(lines, fmt.Sprint("member ", m.ID, m.PeerURLs))
	}
	return append(lines, fmt.Sprint("cluster ", hash.Header.ClusterId, hash.Header.Revision, hash.CompactRevision, hash.Hash))
}

func same(t *testing.T, what string, got, want []string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" || len(want) == 0 {
		t.Fatalf("%s differs, or is empty (-want +got):\n%s", what, diff)
	}
}
