// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"errors"
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"keelson.io/keelson/etcdapi/objectspb"
)

// TestVersionsOfFormerTenant gives a prefix to a new user, after a Pod and a Secret of the former one were deleted.
func TestVersionsOfFormerTenant(t *testing.T) {
	c := startNode(t, t.TempDir(), Options{}).client()
	ctx := testContext(t)
	const pod, secret = "/t1/pods/a/b", "/t1/secrets/a/b"
	if err := errors.Join(
		second(c.Put(ctx, pod, "old")), second(c.Put(ctx, secret, "old")), second(c.Delete(ctx, "/t1/", clientv3.WithPrefix())),
		second(c.RoleAdd(ctx, "r")), second(c.RoleGrantPermission(ctx, "r", "/t1/", "/t10", clientv3.PermissionType(clientv3.PermRead))),
		second(c.UserAdd(ctx, "new", "new")), second(c.UserGrantRole(ctx, "new", "r")),
		second(c.Put(ctx, secret, "1")), second(c.Put(ctx, secret, "22")), // 5 and 6
		second(c.Compact(ctx, 3, clientv3.WithCompactPhysical())),
	); err != nil {
		t.Fatal(err)
	}
	enableAuth(t, c)
	want := func(user string, withheld bool, want string) {
		t.Helper()
		login, err := c.Authenticate(ctx, user, user)
		if err != nil {
			t.Fatal(err)
		}
		p, got, err := versionsOf(metadata.AppendToOutgoingContext(ctx, "token", login.Token), objectspb.NewObjectsClient(c.ActiveConnection()),
			&objectspb.VersionsRequest{Ranges: allBelow("/t1/"), Withheld: withheld})
		got = fmt.Sprintf("from %d and %d, %v: %s", p.GetOldest(), p.GetNamed(), p.GetRestricted(), got)
		if err != nil || got != want {
			t.Errorf("%s gets\n%s (%v), want\n%s", user, got, err, want)
		}
	}
	// etcd's API has these, too.
	want("new", true, "from 3 and 3, true: 2 of 3 bytes, 3 of 3 bytes, 4 deleted, 5 of 1 bytes, 6 of 2 bytes")

	login, err := c.Authenticate(ctx, "root", "root")
	if err == nil {
		_, err = c.Compact(metadata.AppendToOutgoingContext(ctx, "token", login.Token), 6, clientv3.WithCompactPhysical())
	}
	if err != nil {
		t.Fatal(err)
	}
	want("new", true, "from 4 and 4, true: 5 of 0 bytes, 6 of 2 bytes")
	want("new", false, "from 4 and 4, true: 6 of 2 bytes")
	want("root", true, "from 0 and 0, false: 2 of 3 bytes, 3 of 0 bytes, 4 deleted, 5 of 0 bytes, 6 of 2 bytes")
}

// TestPageOfFormerTenant asks for a page of the former tenant's Pods. The key at its end is the name of one.
func TestPageOfFormerTenant(t *testing.T) {
	c := startNode(t, t.TempDir(), Options{}).client()
	ctx := testContext(t)
	if err := errors.Join(
		second(c.Put(ctx, "/t1/pods/a/b", "")), second(c.Put(ctx, "/t1/pods/a/c", "")), second(c.Delete(ctx, "/t1/", clientv3.WithPrefix())),
		second(c.RoleAdd(ctx, "r")), second(c.RoleGrantPermission(ctx, "r", "/t1/", "/t10", clientv3.PermissionType(clientv3.PermRead))),
		second(c.UserAdd(ctx, "new", "new")), second(c.UserGrantRole(ctx, "new", "r")),
		second(c.Compact(ctx, 4, clientv3.WithCompactPhysical())),
	); err != nil {
		t.Fatal(err)
	}
	enableAuth(t, c)
	for user, want := range map[string]string{"new": "", "root": "/t1/pods/a/c"} {
		login, err := c.Authenticate(ctx, user, user)
		if err != nil {
			t.Fatal(err)
		}
		p, _, err := versionsOf(metadata.AppendToOutgoingContext(ctx, "token", login.Token), objectspb.NewObjectsClient(c.ActiveConnection()),
			&objectspb.VersionsRequest{Ranges: allBelow("/t1/"), Since: revision(3), Until: revision(3), Limit: 1})
		if err != nil || string(p.NextKey) != want {
			t.Errorf("the page of %s ends before %q (%v), want %q", user, p.GetNextKey(), err, want)
		}
	}
}
