// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestStormOnFullLinks sends the members far more large writes than their links carry in a request's time. Leases and
// Pods must get through, and each large write must be applied exactly once, although etcd's client retries some.
func TestStormOnFullLinks(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	if !harness.Isolated(t) {
		return
	}
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{}, harness.NewNetwork(t))
	giveLeadership(t, members, members[0])
	for _, s := range members {
		s.On().LimitSending(t, 40)
	}
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
	defer cancel()
	bulk, value := members[0].Client(t), harness.Noise(1<<20)
	outcomes := make([]error, 50)
	var writers sync.WaitGroup
	for i := range outcomes {
		writers.Go(func() { _, outcomes[i] = bulk.Put(ctx, fmt.Sprint("bulk", i), value) })
	}
	storm, end := context.WithCancel(ctx)
	go func() {
		writers.Wait()
		end()
	}()
	for i := 0; storm.Err() == nil; i++ {
		kv := pb.NewKVClient(members[i%len(members)].Conn(t))
		mustPut(t, kv, "/registry/leases/kube-system/kube-scheduler", "held")
		mustPut(t, kv, harness.PodKey(i), value[:10_000])
	}
	writers.Wait()

	for i, outcome := range outcomes {
		found, err := bulk.Get(ctx, fmt.Sprint("bulk", i), clientv3.WithKeysOnly())
		if outcome != nil || err != nil || len(found.Kvs) != 1 || found.Kvs[0].Version != 1 {
			t.Errorf("write %d ended with %v, and a read gives %v, %v", i, outcome, found, err)
		}
	}
	metrics := mustAnswer(t, members[0].URL()+"/metrics")
	if strings.Contains(metrics, "\nkeelson_write_pacing_refused_total 0\n") {
		t.Error("no write was retried")
	}
	if !strings.Contains(metrics, "\nkeelson_member_sick_refusals_total 0\n") {
		t.Error("the retries count as the refusals of a sick member")
	}
}

// TestHeartbeatsInMixedCluster has an etcd lead two keelsons, of which one gathers heartbeats.
func TestHeartbeatsInMixedCluster(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMixed(t, []harness.Kind{harness.Etcd, harness.Keelson, harness.Keelson}, harness.Options{}, nil)
	paced, unpaced := members[1], members[2]
	unpaced.Stop()
	unpaced.WithArgs("--write-pacing=false").Restart()
	giveLeadership(t, members, members[0])
	ctx, cancel := context.WithTimeout(t.Context(), 2*healTimeout)
	defer cancel()
	running, stop := context.WithCancel(ctx)
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer stop()
	for node := range 60 {
		kv := pb.NewKVClient(members[1+node%2].Conn(t))
		nodes.Go(func() {
			for revision := int64(0); running.Err() == nil; {
				resp, err := kv.Txn(ctx, renewal(fmt.Sprint("/registry/leases/kube-node-lease/n", node), revision, "alive"))
				if !resp.GetSucceeded() {
					t.Errorf("node %d: %v, %v", node, resp, err)
					return
				}
				revision = resp.Header.Revision
			}
		})
	}
	gathers := func(s *harness.Server) bool {
		return strings.Contains(mustAnswer(t, s.URL()+"/metrics"), `keelson_write_pacing_wait_seconds_count{kind="heartbeats"}`)
	}
	wantSoon(t, "a group of heartbeats", func() error {
		if !gathers(paced) {
			return errors.New("none is counted")
		}
		return nil
	})
	stop()
	nodes.Wait()
	if gathers(unpaced) {
		t.Error("heartbeats wait in spite of the flag")
	}
	wantSameHash(ctx, t, members)
}

// TestWarningsOfEtcd pauses members, and looks for the two warnings that support scripts count.
func TestWarningsOfEtcd(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	members := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: []string{"--election-timeout=5000"}}, nil)
	leader := members[0]
	giveLeadership(t, members, leader)
	pause := func(paused harness.Members, meanwhile func(context.Context)) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, s := range paused {
			s.Signal(syscall.SIGSTOP)
			defer s.Signal(syscall.SIGCONT)
		}
		meanwhile(ctx)
		<-ctx.Done()
	}
	client := leader.Client(t)
	wantSoon(t, "both warnings", func() error {
		pause(members[:1], func(context.Context) {})
		pause(members[1:], func(ctx context.Context) { _, _ = client.Get(ctx, "key") })
		for _, warning := range []string{"leader failed to send out heartbeat on time", "waiting for ReadIndex response took too long"} {
			if !strings.Contains(leader.Log(), warning) {
				return fmt.Errorf("the leader has not logged %q", warning)
			}
		}
		return nil
	})
}
