// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestRollingUpgrade replaces the members of the previous release one by one.
func TestRollingUpgrade(t *testing.T) {
	replaceMembers(t, harness.PreviousKeelson, harness.Keelson)
}

// TestRollingDowngrade goes back to the previous release in the same way.
func TestRollingDowngrade(t *testing.T) {
	replaceMembers(t, harness.Keelson, harness.PreviousKeelson)
}

// TestDowngradeKeepsHistory wants the previous release to read the versions that this one has moved to the history.
func TestDowngradeKeepsHistory(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	harness.Build(t, harness.PreviousKeelsonServer)
	s := harness.Start(t, harness.Keelson, harness.Options{})
	c := s.Client(t)
	history := map[int64]string{putConfigMap(t, c, "old", "first"): "first"}
	putConfigMap(t, c, "old", "second")
	compact(t, c)
	s.Stop()

	s.Become(harness.PreviousKeelson).Restart()
	compact(t, c)
	checkHistory(t, history, "--endpoints", s.Endpoint())
}

// replaceMembers changes the release of three members while a client writes. Each member misses so many writes that it
// needs a snapshot from the leader, which is of the other release at first.
func replaceMembers(t *testing.T, from, to harness.Kind) {
	harness.Long(t)
	t.Parallel()
	harness.Build(t, harness.Binary(to.String())) // not while a member is missing
	args := append([]string{"--snapshot-count=10", "--snapshot-catchup-entries=10"}, harness.Patient...)
	members := harness.StartMembers(t, from, 3, harness.Options{Args: args}, nil)
	for i, s := range members {
		round := fmt.Sprint("round", i)
		other := members[(i+1)%len(members)]
		c := other.Client(t)
		stopWriting := keepWriting(t, c, "/written/"+round+"/")

		s.Stop()
		other.WaitReady()
		fill(t, c, round)
		for range 1000 { // a leader forgets entries only in large steps
			must(c.Put(bounded(t), "/filler", ""))(t)
		}
		other.AwaitSharing(t)
		s.Become(to).Restart()
		if !strings.Contains(s.Log(), "restored the state machine from a snapshot") {
			t.Errorf("%s has caught up without a snapshot", s.Name())
		}

		checkWritten(t, s, stopWriting())
		want := content(t, other)
		for _, m := range members {
			same(t, fmt.Sprint("the content of ", m.Name(), " in ", m.Kind()), content(t, m), want)
		}
	}
}

// keepWriting puts new keys with a prefix until stop is called, which returns the keys. Every write must succeed.
func keepWriting(t *testing.T, c *clientv3.Client, prefix string) (stop func() []string) {
	stopped := make(chan struct{})
	var keys []string
	var writer sync.WaitGroup
	writer.Go(func() {
		for {
			key := fmt.Sprint(prefix, len(keys))
			// The test's context ends before its cleanup has stopped the writer.
			ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), time.Minute)
			_, err := c.Put(ctx, key, "")
			cancel()
			if err != nil {
				t.Errorf("the write of %s has failed: %v", key, err)
				return
			}
			keys = append(keys, key)
			select {
			case <-stopped:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	})
	stop = sync.OnceValue(func() []string {
		close(stopped)
		writer.Wait()
		return keys
	})
	t.Cleanup(func() { stop() })
	return stop
}

// checkWritten wants a member to have applied the write of each key exactly once.
func checkWritten(t *testing.T, s *harness.Server, keys []string) {
	t.Helper()
	versions := map[string]int64{}
	for _, kv := range must(s.Client(t).Get(bounded(t), "/written/", clientv3.WithPrefix()))(t).Kvs {
		versions[string(kv.Key)] = kv.Version
	}
	for _, key := range keys {
		if versions[key] != 1 {
			t.Fatalf("%s has version %d of %s, want 1", s.Name(), versions[key], key)
		}
	}
}
