// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// This file draws the history of a cluster, and records it.

type cluster struct {
	t       *testing.T
	rng     *rand.Rand
	members harness.Members
	client  *clientv3.Client

	mu     sync.Mutex
	events []*clientv3.Event
}

func startCluster(t *testing.T, rng *rand.Rand, kind harness.Kind, size int) *cluster {
	t.Helper()
	args := []string{"--snapshot-count=100", "--max-wals=0", "--heartbeat-interval=50", "--election-timeout=500"}
	c := &cluster{t: t, rng: rng, members: harness.StartMembers(t, kind, size, harness.Options{Args: args}, nil)}
	c.client = c.members.Client(t)
	watch := c.client.Watch(t.Context(), configMaps, clientv3.WithPrefix(), clientv3.WithRev(1))
	go func() {
		for r := range watch {
			c.mu.Lock()
			c.events = append(c.events, r.Events...)
			c.mu.Unlock()
		}
	}()
	return c
}

func (c *cluster) anyMember() *harness.Server { return c.members[c.rng.IntN(len(c.members))] }

// settle writes once more, and returns the revision when the watcher has seen it.
func (c *cluster) settle() (revision int64) {
	retry(c.t, func(ctx context.Context) error {
		r, err := c.client.Put(ctx, configMaps+"mark", configMap("mark", fmt.Sprint(time.Now().UnixNano())))
		if err == nil {
			revision = r.Header.Revision
		}
		return err
	})
	retry(c.t, func(context.Context) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if n := len(c.events); n == 0 || c.events[n-1].Kv.ModRevision < revision {
			return fmt.Errorf("the watcher has not seen revision %d", revision)
		}
		return nil
	})
	return revision
}

// Leases with an odd id expire soon.
const (
	leases   = 6
	shortTTL = 2
	longTTL  = 3600
)

// write makes one drawn request. Its error does not matter: the watcher tells what has happened.
func write(ctx context.Context, client *clientv3.Client, rng *rand.Rand) {
	first := rng.IntN(20)
	name := func(i int) string { return fmt.Sprintf("c%02d", first+i) }
	key := func(i int) string { return configMaps + name(i) }
	put := func(i int, options ...clientv3.OpOption) clientv3.Op {
		return clientv3.OpPut(key(i), configMap(name(i), strings.Repeat("-", rng.IntN(2)*rng.IntN(6000))+fmt.Sprint(rng.Uint64())), options...)
	}
	lease := clientv3.LeaseID(1 + rng.IntN(leases))
	isNew := []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key(0)), "=", 0)}
	isWorn := []clientv3.Cmp{clientv3.Compare(clientv3.Version(key(1)), ">", 2)}
	inner := clientv3.OpTxn(isWorn, []clientv3.Op{clientv3.OpDelete(key(1))}, []clientv3.Op{put(2)})
	ops := []clientv3.Op{
		put(0), put(1), put(0, clientv3.WithLease(lease)), put(1, clientv3.WithLease(lease)), put(0, clientv3.WithIgnoreLease()),
		clientv3.OpPut(key(0), "", clientv3.WithIgnoreValue()),
		clientv3.OpDelete(key(0)), clientv3.OpDelete(key(0), clientv3.WithRange(key(3))),
		clientv3.OpTxn(isNew, []clientv3.Op{put(0)}, []clientv3.Op{clientv3.OpGet(key(0))}),
		clientv3.OpTxn(isNew, []clientv3.Op{put(0), put(1)}, []clientv3.Op{put(0), inner}),
		expecting(key(0), rng.Int64N(1000), put(0)), // a client's mistake
	}
	switch n := rng.IntN(2*len(ops) + 7); {
	case n >= 2*len(ops)+3:
		_ = update(ctx, client, key(0), []clientv3.Op{put(0), clientv3.OpDelete(key(0))}[n%2])
	case n < 2*len(ops):
		_, _ = client.Do(ctx, ops[n/2])
	case n == 2*len(ops):
		_, _ = client.Revoke(ctx, lease)
	default:
		_, _ = clientv3.RetryLeaseClient(client).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(lease), TTL: []int64{longTTL, shortTTL}[lease%2]})
	}
}

// expecting returns a write as kube-apiserver makes it.
func expecting(key string, revision int64, op clientv3.Op) clientv3.Op {
	return clientv3.OpTxn([]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", revision)}, []clientv3.Op{op}, []clientv3.Op{clientv3.OpGet(key)})
}

// update makes such a write for the revision that a key has. Another writer may come between.
func update(ctx context.Context, client *clientv3.Client, key string, op clientv3.Op) error {
	r, err := client.Get(ctx, key)
	if err != nil {
		return err
	}
	var revision int64
	for _, kv := range r.Kvs {
		revision = kv.ModRevision
	}
	_, err = client.Do(ctx, expecting(key, revision, op))
	return err
}

const heartbeatKey = configMaps + "heartbeat"

// heartbeat updates an object that is written all the time, as a Lease is.
func (c *cluster) heartbeat(ctx context.Context) error {
	return update(ctx, c.client, heartbeatKey, clientv3.OpPut(heartbeatKey, configMap("heartbeat", fmt.Sprint(time.Now().UnixNano()))))
}

// besideWrites runs a step while two clients write.
func (c *cluster) besideWrites(step func()) {
	var writers sync.WaitGroup
	defer writers.Wait()
	for range 2 {
		rng := rand.New(rand.NewPCG(c.rng.Uint64(), 0))
		writers.Go(func() {
			for range 20 {
				ctx, cancel := context.WithTimeout(c.t.Context(), 200*time.Millisecond)
				write(ctx, c.client, rng)
				_ = c.heartbeat(ctx)
				cancel()
			}
		})
	}
	<-time.After(time.Duration(c.rng.IntN(10)) * time.Millisecond)
	step()
}

// live takes the cluster through each step at least once, in a drawn order.
func (c *cluster) live(snapshot string) {
	save := func() {
		from := c.anyMember().Client(c.t)
		retry(c.t, func(ctx context.Context) error { return saveSnapshot(ctx, from, snapshot) })
	}
	steps := []func(){save, c.compact, c.compact, c.compact, c.defragment, c.crash, func() {}, func() {}}
	if len(c.members) > 1 {
		steps = append(steps, c.moveLeader, c.replaceEntries)
	}
	if c.rng.IntN(4) == 0 {
		steps = append(steps, func() { fillSegment(c.t, c.client) })
	}
	for _, i := range c.rng.Perm(len(steps)) {
		c.besideWrites(steps[i])
		c.settle()
	}
	// A catch-up by snapshot leaves a gap in the member's WAL, so a replay must begin after it.
	if len(c.caughtUpBySnapshot()) > 0 {
		c.besideWrites(save)
		c.besideWrites(c.compact)
	}
	for id := clientv3.LeaseID(1); id <= leases; id += 2 {
		retry(c.t, func(ctx context.Context) error {
			_, err := c.client.Revoke(ctx, id)
			return unless(rpctypes.ErrLeaseNotFound, err)
		})
	}
	for range 3 { // one to take out, and two that check it
		retry(c.t, c.heartbeat)
	}
}

// caughtUpBySnapshot waits until each member has all writes, and returns those to which a leader has sent a snapshot.
// A lag of a few entries can be enough: after a restart, a leader has no entries from before its own last snapshot.
func (c *cluster) caughtUpBySnapshot() (names []string) {
	for _, m := range c.members {
		client := m.Client(c.t)
		retry(c.t, func(ctx context.Context) error {
			_, err := client.Get(ctx, configMaps+"mark")
			return err
		})
		if strings.Contains(m.Log(), `"applying snapshot"`) {
			names = append(names, m.Name())
		}
	}
	return names
}

func unless(expected, err error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}

func (c *cluster) compact() {
	revision := max(c.settle()-c.rng.Int64N(10), 1)
	retry(c.t, func(ctx context.Context) error {
		_, err := c.client.Compact(ctx, revision)
		return unless(rpctypes.ErrCompacted, err)
	})
}

func (c *cluster) defragment() {
	endpoint := c.anyMember().Endpoint()
	retry(c.t, func(ctx context.Context) error {
		_, err := c.client.Defragment(ctx, endpoint)
		return err
	})
}

func (c *cluster) crash() {
	m := c.anyMember()
	m.Kill()
	m.Restart()
}

// roles returns the leader, the others, and the id of one of them.
func (c *cluster) roles() (leader *harness.Server, followers harness.Members, follower uint64) {
	retry(c.t, func(ctx context.Context) error {
		for _, m := range c.members {
			status, err := c.client.Status(ctx, m.Endpoint())
			switch {
			case err != nil:
				return err
			case status.Leader == status.Header.MemberId:
				leader = m
			default:
				follower = status.Header.MemberId
			}
		}
		if leader == nil {
			return rpctypes.ErrNoLeader
		}
		return nil
	})
	return leader, slices.DeleteFunc(slices.Clone(c.members), func(m *harness.Server) bool { return m == leader }), follower
}

func (c *cluster) moveLeader() {
	retry(c.t, func(ctx context.Context) error {
		leader, _, follower := c.roles()
		_, err := leader.Client(c.t).MoveLeader(ctx, follower)
		return err
	})
}

// replaceEntries lets the leader write entries that no other member gets, and that the next leader replaces.
func (c *cluster) replaceEntries() {
	leader, followers, _ := c.roles()
	alone := leader.Client(c.t)
	for _, m := range followers {
		m.Kill()
	}
	for range 5 {
		ctx, cancel := context.WithTimeout(c.t.Context(), 50*time.Millisecond)
		_, _ = alone.Put(ctx, configMaps+"replaced", configMap("replaced", "never committed"))
		cancel()
	}
	leader.Kill()
	followers[0].Run()
	followers[1].Restart()
	c.settle()
	leader.Restart()
}

// killUnderLoad kills all members while a client writes, and returns the keys of its acknowledged writes.
func (c *cluster) killUnderLoad() (acknowledged []string) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			key := fmt.Sprint("/last/", n)
			if _, err := c.client.Put(ctx, key, "acknowledged"); err == nil {
				acknowledged = append(acknowledged, key)
			}
		}
	})
	<-time.After(time.Duration(50+c.rng.IntN(50)) * time.Millisecond)
	for _, i := range c.rng.Perm(len(c.members)) {
		c.members[i].Kill()
	}
	cancel()
	writer.Wait()
	return acknowledged
}
