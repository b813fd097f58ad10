// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/objectspb"
)

// TestUsage reads more namespaces than a response has, and then as a user who may read one resource.
func TestUsage(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	c := n.client()
	ctx := testContext(t)
	var ops []clientv3.Op
	for i := range maxUsages + 1 {
		ops = append(ops, clientv3.OpPut(fmt.Sprintf("/registry/pods/%05d/name", i), "value"))
		if len(ops) == 100 || i == maxUsages {
			if _, err := c.Txn(ctx).Then(ops...).Commit(); err != nil {
				t.Fatal(err)
			}
			ops = ops[:0]
		}
	}
	objects := objectspb.NewObjectsClient(c.ActiveConnection())
	all := &objectspb.UsageRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	first, err := objects.Usage(ctx, all)
	if err != nil {
		t.Fatal(err)
	}
	rest, err := objects.Usage(ctx, &objectspb.UsageRequest{Key: first.NextKey, RangeEnd: []byte{0}})
	if err != nil {
		t.Fatal(err)
	}
	if len(first.Usages) != maxUsages || len(rest.Usages) != 1 || rest.Usages[0].Namespace != fmt.Sprintf("%05d", maxUsages) || len(rest.NextKey) != 0 {
		t.Errorf("pages of %d and %d entries, and then %q", len(first.Usages), len(rest.Usages), rest.NextKey)
	}

	for _, err := range []error{
		second(c.RoleAdd(ctx, "reader")),
		second(c.RoleGrantPermission(ctx, "reader", "/registry/pods/", "/registry/pods0", clientv3.PermissionType(clientv3.PermRead))),
		second(c.UserAdd(ctx, "reader", "reader")),
		second(c.UserGrantRole(ctx, "reader", "reader")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	enableAuth(t, c)
	login, err := c.Authenticate(ctx, "reader", "reader")
	if err != nil {
		t.Fatal(err)
	}
	asReader := metadata.AppendToOutgoingContext(ctx, "token", login.Token)
	if _, err := objects.Usage(asReader, all); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a user who may read pods reads everything: %v", err)
	}
	if _, err := objects.Usage(asReader, &objectspb.UsageRequest{Key: []byte("/registry/pods/"), RangeEnd: []byte("/registry/pods0")}); err != nil {
		t.Errorf("a user who may read pods: %v", err)
	}
	everything := []*objectspb.KeyRange{{Key: []byte{0}, RangeEnd: []byte{0}}}
	if _, _, err := versionsOf(asReader, objects, &objectspb.VersionsRequest{Ranges: everything}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a user who may read pods reads the versions of everything: %v", err)
	}
}

// TestVersions asks for the versions of an object that was changed, deleted and compacted.
func TestVersions(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	c := n.client()
	ctx := testContext(t)
	const key = "/registry/pods/default/web"
	large := strings.Repeat("x", 1<<20)
	first, err := c.Put(ctx, key, large)
	if err != nil {
		t.Fatal(err)
	}
	between := time.Now()
	next := between.Truncate(time.Second).Add(time.Second)
	eventually(t, "the next second, because times of compacted writes are rounded", func() bool { return time.Now().After(next.Add(time.Millisecond)) })
	for _, err := range []error{second(c.Put(ctx, key, "2")), second(c.Put(ctx, "/registry/pods/default/other", "1")), second(c.Delete(ctx, key))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	last := first.Header.Revision + 3
	objects := objectspb.NewObjectsClient(c.ActiveConnection())
	one := &objectspb.VersionsRequest{Ranges: onlyKey(key)}
	all := fmt.Sprintf("%d of %d bytes, %d of 1 bytes, %d deleted", last-3, len(large), last-2, last)
	for _, test := range []struct {
		request *objectspb.VersionsRequest
		want    string
	}{
		{one, all},
		{&objectspb.VersionsRequest{Ranges: allBelow("/registry/pods/"), Since: revision(last - 1), Changed: true},
			fmt.Sprintf("%d of 1 bytes, %d deleted", last-2, last)},
		{&objectspb.VersionsRequest{Ranges: onlyKey(key), Since: at(next), Until: at(next)}, fmt.Sprintf("%d of %d bytes", last-3, len(large))},
		{&objectspb.VersionsRequest{Ranges: onlyKey(key), Since: revision(last)}, ""},
	} {
		for _, compacted := range []string{"before", "after"} {
			period, got, err := versionsOf(ctx, objects, test.request)
			if err != nil || got != test.want {
				t.Errorf("%s a compaction, %v: %s (%v), want %s", compacted, test.request, got, err, test.want)
			}
			if period.Oldest > first.Header.Revision || period.OldestTime == 0 || period.OldestTime > between.UnixMilli() {
				t.Errorf("%s a compaction, the history begins at %v", compacted, period)
			}
			if compacted == "before" {
				if _, err := c.Compact(ctx, last, clientv3.WithCompactPhysical()); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
					t.Fatal(err)
				}
			}
		}
	}
}

// TestPageOfLaterRevision wants no page from a member that lacks its revision, which would be an older state.
func TestPageOfLaterRevision(t *testing.T) {
	c := startNode(t, t.TempDir(), Options{}).client()
	_, _, err := versionsOf(testContext(t), objectspb.NewObjectsClient(c.ActiveConnection()),
		&objectspb.VersionsRequest{Ranges: allBelow("/a/"), Since: revision(9), Until: revision(9), Limit: 1})
	if !errors.Is(rpctypes.Error(err), rpctypes.ErrFutureRev) {
		t.Errorf("the error is %v", err)
	}
}

// TestLargeVersionsAreCounted covers that a response counts with its size while the client does not read it.
func TestLargeVersionsAreCounted(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	ctx := testContext(t)
	const key, valueBytes = "/registry/pods/default/web", 1400 << 10
	if _, err := n.client().Put(ctx, key, strings.Repeat("x", valueBytes)); err != nil {
		t.Fatal(err)
	}
	var gate stallGate
	stalled, _ := n.stallable(&gate)
	if _, err := stalled.Get(ctx, "other"); err != nil {
		t.Fatal(err)
	}
	gate.shut.Lock()
	open := sync.OnceFunc(gate.shut.Unlock)
	defer open()
	done := make(chan error, 1)
	go func() {
		_, _, err := versionsOf(ctx, objectspb.NewObjectsClient(stalled.ActiveConnection()), &objectspb.VersionsRequest{Ranges: onlyKey(key)})
		done <- err
	}()
	eventually(t, "the versions and their encoded form are counted", func() bool { return n.inFlight() >= 2*valueBytes })
	open()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func revision(n int64) *objectspb.Moment {
	return &objectspb.Moment{At: &objectspb.Moment_Revision{Revision: n}}
}

func at(t time.Time) *objectspb.Moment {
	return &objectspb.Moment{At: &objectspb.Moment_Time{Time: t.UnixMilli()}}
}

// versionsOf returns the period and the versions of an answer, in the order of their revisions.
func versionsOf(ctx context.Context, objects objectspb.ObjectsClient, r *objectspb.VersionsRequest) (*objectspb.Period, string, error) {
	stream, err := objects.Versions(ctx, r)
	if err != nil {
		return nil, "", err
	}
	var period *objectspb.Period
	found := map[int64]string{}
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, "", err
		}
		if response.Period != nil {
			period = response.Period
		}
		for _, v := range response.Versions {
			found[v.Revision] = fmt.Sprintf("%d of %d bytes", v.Revision, len(v.Value))
			if v.Deleted {
				found[v.Revision] = fmt.Sprintf("%d deleted", v.Revision)
			}
		}
	}
	var texts []string
	for _, revision := range slices.Sorted(maps.Keys(found)) {
		texts = append(texts, found[revision])
	}
	return period, strings.Join(texts, ", "), nil
}

// second returns the second of two results.
func second[T any](_ T, err error) error { return err }
