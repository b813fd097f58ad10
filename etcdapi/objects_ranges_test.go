// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/objectspb"
)

func rangeBelow(dir string) *objectspb.KeyRange {
	return &objectspb.KeyRange{Key: []byte(dir), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(dir))}
}

func allBelow(dir string) []*objectspb.KeyRange { return []*objectspb.KeyRange{rangeBelow(dir)} }

func onlyKey(key string) []*objectspb.KeyRange { return []*objectspb.KeyRange{{Key: []byte(key)}} }

// TestVersionsOfRanges covers that one request for several ranges gets what a request for each range gets. Some
// versions are in the store, some in the history, and some only as stubs.
func TestVersionsOfRanges(t *testing.T) {
	c := startNode(t, t.TempDir(), Options{}).client()
	ctx := testContext(t)
	random := rand.New(rand.NewPCG(1, 2))
	var dirs []string
	for _, resource := range []string{"configmaps", "example.com/gears", "pods", "secrets"} {
		for _, namespace := range []string{"a", "b", "c"} {
			dirs = append(dirs, "/registry/"+resource+"/"+namespace+"/")
		}
	}
	for i := range 150 {
		key := fmt.Sprint(dirs[random.IntN(len(dirs))], random.IntN(3))
		r, err := c.Put(ctx, key, strings.Repeat("x", i+1))
		if err == nil && i%4 == 0 {
			_, err = c.Delete(ctx, key)
		}
		if err == nil && i%40 == 39 {
			_, err = c.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	objects := objectspb.NewObjectsClient(c.ActiveConnection())
	list := func(r *objectspb.VersionsRequest) []string {
		_, text, err := versionsOf(ctx, objects, r)
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(strings.Split(text, ", "), func(version string) bool { return version == "" })
	}
	for range 20 {
		since := revision(1 + random.Int64N(180))
		detail := []objectspb.Detail{objectspb.Detail_DETAIL_WHOLE, objectspb.Detail_DETAIL_NONE}[random.IntN(2)]
		all := &objectspb.VersionsRequest{Since: since, Withheld: true, Detail: detail}
		var want []string
		for _, dir := range dirs {
			one := []*objectspb.KeyRange{rangeBelow(dir), {Key: []byte(dir + "1")}, nil}[random.IntN(3)]
			if one != nil {
				all.Ranges = append(all.Ranges, one)
				want = append(want, list(&objectspb.VersionsRequest{Ranges: []*objectspb.KeyRange{one}, Since: since, Withheld: true, Detail: detail})...)
			}
		}
		got := list(all)
		slices.Sort(got)
		slices.Sort(want)
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%v gets\n%v, want\n%v", all, got, want)
		}
	}
}

// TestRangesAreChecked covers the order of ranges, and that a user needs the permission for each one.
func TestRangesAreChecked(t *testing.T) {
	c := startNode(t, t.TempDir(), Options{}).client()
	ctx := testContext(t)
	read := clientv3.PermissionType(clientv3.PermRead)
	if err := errors.Join(
		second(c.Put(ctx, "/t1/secrets/a/b", "old")), second(c.Delete(ctx, "/t1/secrets/a/b")),
		second(c.RoleAdd(ctx, "r")), second(c.UserAdd(ctx, "u", "u")), second(c.UserGrantRole(ctx, "u", "r")),
		second(c.RoleGrantPermission(ctx, "r", "/t1/configmaps/", "/t1/configmaps0", read)),
		second(c.Put(ctx, "/t1/services/specs/a/b", "old")),
		second(c.Put(ctx, "/t1/services/specs/a/b", "newer")), // 5
		second(c.Compact(ctx, 5, clientv3.WithCompactPhysical())),
		second(c.RoleGrantPermission(ctx, "r", "/t1/services/", "/t1/services0", read)),
	); err != nil {
		t.Fatal(err)
	}
	enableAuth(t, c)
	login, err := c.Authenticate(ctx, "u", "u")
	if err != nil {
		t.Fatal(err)
	}
	ctx = metadata.AppendToOutgoingContext(ctx, "token", login.Token)
	configMaps, secrets, services := rangeBelow("/t1/configmaps/"), rangeBelow("/t1/secrets/"), rangeBelow("/t1/services/specs/")
	for name, test := range map[string]struct {
		ranges []*objectspb.KeyRange
		code   codes.Code
		want   string
	}{
		"the later grant counts":    {[]*objectspb.KeyRange{configMaps, services}, codes.OK, "5 of 5 bytes"},
		"one range is denied":       {[]*objectspb.KeyRange{configMaps, secrets, services}, codes.PermissionDenied, ""},
		"there is no range":         {nil, codes.InvalidArgument, ""},
		"the order is wrong":        {[]*objectspb.KeyRange{services, configMaps}, codes.InvalidArgument, ""},
		"a range is there twice":    {[]*objectspb.KeyRange{configMaps, configMaps}, codes.InvalidArgument, ""},
		"a range goes to the end":   {[]*objectspb.KeyRange{configMaps, {Key: services.Key, RangeEnd: []byte{0}}}, codes.InvalidArgument, ""},
		"a range ends at its start": {[]*objectspb.KeyRange{configMaps, {Key: services.Key, RangeEnd: services.Key}}, codes.InvalidArgument, ""},
	} {
		_, got, err := versionsOf(ctx, objectspb.NewObjectsClient(c.ActiveConnection()), &objectspb.VersionsRequest{Ranges: test.ranges, Withheld: true})
		if status.Code(err) != test.code || got != test.want {
			t.Errorf("%s: %q (%v), want %q (%v)", name, got, err, test.want, test.code)
		}
	}
}
