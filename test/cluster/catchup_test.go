// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// TestCatchUpUnderNewLeader stops a member while the others write far more than a follower keeps in memory. That
// follower then leads, and must send the entries from its WAL, also after a kill, and also to an etcd.
func TestCatchUpUnderNewLeader(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	for _, kind := range []harness.Kind{harness.Keelson, harness.Etcd} {
		t.Run(fmt.Sprint(kind), func(t *testing.T) {
			members := harness.StartMixed(t, []harness.Kind{kind, harness.Keelson, harness.Keelson}, harness.Options{}, nil)
			away, first, second := members[0], members[1], members[2]
			ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
			defer cancel()
			for _, killed := range []bool{false, true} {
				moveLeadership(ctx, t, members, first)
				away.Kill()
				putPods(ctx, t, first, 1000)
				if killed {
					second.Kill()
					second.Restart()
				}
				moveLeadership(ctx, t, members[1:], second)
				away.Restart()
				wantSameHash(ctx, t, members)
			}
			for _, unwanted := range []string{"sending a snapshot", "cannot read entries"} {
				if strings.Contains(first.Log()+second.Log(), unwanted) {
					t.Errorf("a leader says %q", unwanted)
				}
			}
		})
	}
}

// putPods writes values that are as large as Pods.
func putPods(ctx context.Context, t *testing.T, s *harness.Server, n int) {
	t.Helper()
	kv := pb.NewKVClient(s.Conn(t))
	for i := range n {
		key := fmt.Sprintf("pods/%04d", i)
		if _, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(strings.Repeat(key, 1200))}); err != nil {
			t.Fatal(err)
		}
	}
}
