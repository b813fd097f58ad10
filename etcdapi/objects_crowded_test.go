// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"keelson.io/keelson/etcdapi/objectspb"
)

// TestPeriodOfCrowdedResource lets Pods overflow the history. Two users get their permission before and after that.
func TestPeriodOfCrowdedResource(t *testing.T) {
	c := startNode(t, t.TempDir(), Options{}).client()
	ctx := testContext(t)
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	grant := func(user string) {
		check(second(c.RoleAdd(ctx, user)), second(c.UserAdd(ctx, user, user)), second(c.UserGrantRole(ctx, user, user)),
			second(c.RoleGrantPermission(ctx, user, "/t1/", "/t10", clientv3.PermissionType(clientv3.PermRead))))
	}
	check(second(c.Put(ctx, "/t1/configmaps/a/b", "1")), second(c.Put(ctx, "/t1/configmaps/a/b", "2"))) // 3
	grant("early")
	before := time.Now()
	random := rand.NewChaCha8([32]byte{})
	noise := make([]byte, 300_000)
	for range 6 { // 4 to 9
		check(second(random.Read(noise)), second(c.Put(ctx, "/t1/pods/a/b", string(noise))))
	}
	check(second(c.Compact(ctx, 9, clientv3.WithCompactPhysical())))
	grant("late")
	enableAuth(t, c)
	for _, test := range []struct{ user, key, want string }{
		{"root", "/t1/pods/", `9 "pods" 0`},
		{"root", "/t1/configmaps/", `0 "" 0`},
		{"root", "/t1/", `9 "pods" 0`},
		{"early", "/t1/", `9 "pods" 3`},
		{"late", "/t1/", `9 "" 0`},
	} {
		login, err := c.Authenticate(ctx, test.user, test.user)
		check(err)
		r := &objectspb.VersionsRequest{Ranges: allBelow(test.key), Since: at(before)}
		p, _, err := versionsOf(metadata.AppendToOutgoingContext(ctx, "token", login.Token), objectspb.NewObjectsClient(c.ActiveConnection()), r)
		check(err)
		// Only for the Pods themselves is it unknown which of the lost writes were before the time.
		isExact := p.SinceMax <= p.Since || test.key == "/t1/pods/"
		if got := fmt.Sprintf("%d %q %d", p.Oldest, p.Crowded, p.OthersOldest); got != test.want || p.Shorter || !isExact {
			t.Errorf("%s gets for %s: %v, want %s", test.user, test.key, p, test.want)
		}
	}
}
