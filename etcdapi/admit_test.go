// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/etcdapi/quota"
	"keelson.io/keelson/raftlog"
)

const (
	hotWidget   = "/registry/example.com/widgets/default/hot"
	innocentPod = "/registry/pods/default/web"
	markedMeta  = `"deletionTimestamp":"2026-01-01T00:00:00Z"`
)

func objectOf(payload int, metadata string) string {
	return `{"apiVersion":"v1","metadata":{` + metadata + `},"data":"` + strings.Repeat("x", payload) + `"}`
}

// loopOnWidget rewrites one object until that is refused, and returns the refusal.
func loopOnWidget(ctx context.Context, c *clientv3.Client) (err error) {
	for i := 0; err == nil && i < 1000; i++ {
		_, err = c.Put(ctx, hotWidget, objectOf(32<<10, ""))
	}
	return err
}

func TestFairQuota(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	opts := Options{QuotaBackendBytes: 2 << 20}
	n := startNode(t, dir, opts)
	c := n.client()
	ctx := testContext(t)
	if _, err := c.Put(ctx, "/registry/namespaces/default", objectOf(1, "")); err != nil {
		t.Fatal(err)
	}
	if err := loopOnWidget(ctx, c); !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatalf("the loop ends with %v", err)
	}
	before := n.quota.Report(5).Consumers
	n.close()
	n = startNode(t, dir, opts)
	c = n.client()
	if after := n.quota.Report(5).Consumers; !reflect.DeepEqual(after, before) || !after[0].Refused {
		t.Errorf("before a restart: %#v, after it: %#v", before, after)
	}

	for what, test := range map[string]struct{ got, want error }{
		"a Pod":                 {errorOf(c.Put(ctx, innocentPod, objectOf(100, ""))), nil},
		"its update":            {errorOf(update(ctx, c, innocentPod, objectOf(200, ""))), nil},
		"an API server's lease": {errorOf(c.Grant(ctx, 15)), nil},
		"an Event's lease":      {errorOf(c.Grant(ctx, 3660)), rpctypes.ErrNoSpace},
		"a foreign key":         {errorOf(c.Put(ctx, "key", "value")), rpctypes.ErrNoSpace},
		"the loop":              {errorOf(update(ctx, c, hotWidget, objectOf(32<<10, ""))), rpctypes.ErrNoSpace},
		"its deletion":          {errorOf(update(ctx, c, hotWidget, objectOf(32<<10, markedMeta))), nil},
	} {
		if !errors.Is(test.got, test.want) {
			t.Errorf("%s: %v", what, test.got)
		}
	}
	if !raised(ctx, t, c) {
		t.Error("the alarm is gone")
	}

	// Writers that never pause get no error, and don't keep the alarm raised after a compaction.
	var writers sync.WaitGroup
	writing, stop := context.WithCancel(ctx)
	defer writers.Wait()
	defer stop()
	revision := n.store.Revision()
	for i := range 8 {
		writers.Go(func() {
			for writing.Err() == nil {
				// The comparison fails, so that a fast machine does not fill the store.
				_, err := c.Txn(ctx).If(clientv3.Compare(clientv3.Version(innocentPod), "=", 0)).
					Then(clientv3.OpPut(fmt.Sprint(innocentPod, i), objectOf(1, ""))).Commit()
				if err != nil {
					t.Errorf("an innocent write: %v", err)
					return
				}
			}
		})
	}
	if _, err := c.Compact(ctx, revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the culprit may write again", func() bool { return errorOf(c.Put(ctx, hotWidget, objectOf(1, ""))) == nil })
	eventually(t, "the alarm is disarmed", func() bool { return errorOf(c.Put(ctx, "key", "value")) == nil })
}

func errorOf[T any](_ T, err error) error { return err }

func TestQuotaLimits(t *testing.T) {
	t.Parallel()
	limits, err := quota.ParseLimits("widgets.example.com=1MiB")
	if err != nil {
		t.Fatal(err)
	}
	n := newNode(t, t.TempDir(), Options{}, func(l *raftlog.Log) Log { return l }, limits...)
	n.open()
	c := n.client()
	ctx := testContext(t)
	var writers sync.WaitGroup
	for range 8 {
		writers.Go(func() {
			if s := status.Convert(loopOnWidget(ctx, c)); s.Code() != codes.ResourceExhausted || !strings.Contains(s.Message(), "widgets.example.com=1MiB") {
				t.Errorf("the loop ends with %v", s)
			}
		})
	}
	writers.Wait()
	if l := n.quota.Report(0).Limits[0]; l.UsedBytes > l.Bytes || raised(ctx, t, c) {
		t.Errorf("%+v, or an alarm", l)
	}
	if _, err := update(ctx, c, hotWidget, objectOf(32<<10, markedMeta)); err != nil {
		t.Errorf("a deletion: %v", err)
	}
	if _, err := c.Compact(ctx, n.store.Revision(), clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, hotWidget, objectOf(32<<10, "")); err != nil {
		t.Errorf("after a compaction: %v", err)
	}
}
