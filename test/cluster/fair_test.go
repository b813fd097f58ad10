// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/test/harness"
)

// TestFairQuotaInMixedCluster checks that both keelsons refuse the same consumers, that concurrent writes of the others
// all pass, and that an etcd that applies the entries has the same history.
func TestFairQuotaInMixedCluster(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	const quota = 4 << 20
	const widget = "/registry/example.com/widgets/default/w"
	// The etcd has a larger quota, as docs/compatibility.md advises. It counts free pages, whose number depends on
	// the pace of the writes. So its alarm could come while the keelsons have too much space left to open the margin.
	members := harness.StartMixed(t, []harness.Kind{harness.Etcd, harness.Keelson, harness.Keelson}, harness.Options{
		Args:     []string{fmt.Sprint("--quota-backend-bytes=", quota)},
		EtcdArgs: []string{fmt.Sprint("--quota-backend-bytes=", 4*quota)},
	}, nil)
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	object := func(payload int) string { return `{"apiVersion":"v1","data":"` + strings.Repeat("x", payload) + `"}` }
	put := func(kv pb.KVClient, key string, payload int) error {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(object(payload))})
		return err
	}
	keelsons := []pb.KVClient{pb.NewKVClient(members[1].Conn(t)), pb.NewKVClient(members[2].Conn(t))}
	for _, kv := range keelsons {
		var err error
		for i := 0; i < 1000 && err == nil; i++ {
			err = put(kv, widget, 64<<10)
		}
		if status.Code(err) != codes.ResourceExhausted {
			t.Fatalf("a hot loop ends with %v", err)
		}
	}
	var writers sync.WaitGroup
	for w := range 8 {
		writers.Go(func() {
			for i := range 25 {
				resp, err := keelsons[w%2].Txn(ctx, renewal(fmt.Sprintf("/registry/pods/default/p%d-%d", w, i), 0, object(10)))
				if err != nil || !resp.Succeeded {
					t.Errorf("a Pod: %v, %v", resp, err)
					return
				}
				if err := put(keelsons[w%2], widget, 10); status.Code(err) != codes.ResourceExhausted {
					t.Errorf("the culprit, between the writes of others: %v", err)
					return
				}
			}
		})
	}
	writers.Wait()
	wantSameHash(ctx, t, members)
}
