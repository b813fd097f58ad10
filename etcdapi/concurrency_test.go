// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
)

// TestStopEndsWhatWaits stops a server while one client waits for a lock and another one reads a watch from the
// gateway. Neither may delay the stop.
func TestStopEndsWhatWaits(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	c, ctx := n.client(), testContext(t)
	lock := v3lockpb.NewLockClient(c.ActiveConnection())
	request := &v3lockpb.LockRequest{Name: []byte("l")}
	if _, err := lock.Lock(ctx, request); err != nil {
		t.Fatal(err)
	}
	waited := make(chan error, 1)
	go func() {
		_, err := lock.Lock(ctx, request)
		waited <- err
	}()
	watch, err := http.Post("http://"+n.addr+"/v3/watch", "application/json", strings.NewReader(`{"create_request":{"key":"bA=="}}`))
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Body.Close()
	lines := bufio.NewScanner(watch.Body)
	if !lines.Scan() || !strings.Contains(lines.Text(), `"created":true`) {
		t.Fatalf("watch: %q, %v", lines.Text(), lines.Err())
	}
	eventually(t, "the second lock's key", func() bool { return n.store.Revision() == 3 })
	start := time.Now()
	n.close()
	if took := time.Since(start); took > 10*time.Second {
		t.Errorf("stopping took %v", took)
	}
	if err := <-waited; err == nil {
		t.Error("a lock was got that nobody released")
	}
	for lines.Scan() { // until the end, which came
	}
	http.DefaultClient.CloseIdleConnections()
}

// queues are the calls that put a key into a queue and wait until it is the first.
var queues = map[string]func(ctx context.Context, conn *grpc.ClientConn) error{
	"lock": func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := v3lockpb.NewLockClient(conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("q")})
		return err
	},
	"election": func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := v3electionpb.NewElectionClient(conn).Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("q")})
		return err
	},
}

// queued returns the number of keys in the queue.
func (n *node) queued() int64 {
	n.t.Helper()
	r, err := n.store.Range(context.Background(), &pb.RangeRequest{Key: []byte("q/"), RangeEnd: []byte("q0"), CountOnly: true}, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	return r.Count
}

// TestLeaveQueue ends a call that waits: by its client, with authentication, and by a stop of the server. Its key must
// leave the queue, or nobody after it would get the lock.
func TestLeaveQueue(t *testing.T) {
	for name, wait := range queues {
		for _, stop := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, server stops: %v", name, stop), func(t *testing.T) {
				n := startNode(t, t.TempDir(), Options{})
				enableAuth(t, n.client())
				c, err := clientv3.New(clientv3.Config{Endpoints: []string{n.addr}, Username: "root", Password: "root", DialTimeout: time.Minute})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				ctx, cancel := context.WithCancel(testContext(t))
				defer cancel()
				if err := wait(ctx, c.ActiveConnection()); err != nil {
					t.Fatal(err)
				}
				ended := make(chan error, 1)
				go func() { ended <- wait(ctx, c.ActiveConnection()) }()
				eventually(t, "two keys", func() bool { return n.queued() == 2 })
				if stop {
					n.close()
				} else {
					cancel()
				}
				if err := <-ended; err == nil {
					t.Error("the second call got what nobody released")
				}
				eventually(t, "one key", func() bool { return n.queued() == 1 })
			})
		}
	}
}

// TestObserverThatDoesNotRead leaves the values of an election unread until the store holds them back, so that they
// don't fill the memory. None may be lost.
func TestObserverThatDoesNotRead(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	c, ctx := n.client(), testContext(t)
	election := v3electionpb.NewElectionClient(c.ActiveConnection())
	won, err := election.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("e"), Value: []byte("0")})
	if err != nil {
		t.Fatal(err)
	}
	observer := v3electionpb.NewElectionClient(n.client().ActiveConnection())
	observed, err := observer.Observe(ctx, &v3electionpb.LeaderRequest{Name: []byte("e")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := observed.Recv(); err != nil {
		t.Fatal(err)
	}
	value := func(i int) []byte { return fmt.Appendf(bytes.Repeat([]byte("x"), 1<<20), "%d", i) }
	last := 0
	for ; last < 8 || n.assembly.Store.Stats().Watch.Lagging == 0; last++ {
		if last == 100 {
			t.Fatalf("the server has taken %d values of 1 MiB for a client that does not read", last)
		}
		if _, err := election.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: value(last + 1)}); err != nil {
			t.Fatal(err)
		}
	}
	for i := range last {
		r, err := observed.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(r.Kv.Value, value(i+1)) {
			t.Fatalf("value %d is another one", i+1)
		}
	}
}
