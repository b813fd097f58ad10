// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// The work of each client of a seed.
const (
	clientRate = 4
	// clientTimeout is longer than the servers' own, so that the clients get their errors, and may repeat a request.
	clientTimeout = 9 * time.Second
	leaseTTL      = 10 * time.Second
	// renewalInterval is that of etcd's library.
	renewalInterval = leaseTTL / 3
	// quietKey is written once, at the end.
	quietKey = "/quiet"
)

// The kinds of clients.
const (
	allEndpoints = "all endpoints"
	oneEndpoint  = "one endpoint"
	balanced     = "a balancer"
	neverRepeats = "never repeats"
)

var clientKinds = []string{allEndpoints, oneEndpoint, balanced, neverRepeats}

// sickClient writes, reads, keeps a lease and watches.
type sickClient struct {
	kind, name string
	library    *clientv3.Client // nil for neverRepeats
	conn       *grpc.ClientConn
	kv         pb.KVClient
	record     *writeRecord

	requests failures
	gaveUp   atomic.Bool // on its lease
	renewed  atomic.Pointer[time.Time]
	barely   atomic.Bool // the lease would have ended without the last renewal before a fault
	watching sync.WaitGroup
	broken   atomic.Int64
	noLeader atomic.Int64 // of the broken ones
}

// newClients returns a client of each kind, and for each single endpoint. That of allEndpoints has only the first yet.
func (c *sickCluster) newClients(record *writeRecord) ([]*sickClient, error) {
	var all []*sickClient
	add := func(kind, name, endpoint string) error {
		library, err := c.newClient(endpoint)
		if err != nil {
			return err
		}
		all = append(all, &sickClient{
			kind: kind, name: name, library: library, conn: library.ActiveConnection(), kv: clientv3.RetryKVClient(library), record: record,
		})
		return nil
	}
	balancer, err := c.startBalancer()
	if err != nil {
		return nil, err
	}
	errs := []error{add(allEndpoints, allEndpoints, c.members[0].endpoint()), add(balanced, balanced, balancer)}
	for _, m := range c.members {
		errs = append(errs, add(oneEndpoint, "only "+m.name, m.endpoint()))
	}
	conn, err := grpc.NewClient(c.members[0].endpoint(), grpc.WithTransportCredentials(insecure.NewCredentials()), quickReconnect)
	if err != nil {
		return nil, err
	}
	c.onClose(conn.Close)
	all = append(all, &sickClient{kind: neverRepeats, name: neverRepeats, conn: conn, kv: pb.NewKVClient(conn), record: record})
	return all, errors.Join(errs...)
}

// request makes request n: in turn a put of a new key, and a get of the newest one that any client has written.
func (c *sickClient) request(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	if n%2 == 0 {
		key := fmt.Sprint(recordedPrefix, c.name, "/", n)
		_, err := c.kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(sickValue)}, grpc.WaitForReady(true))
		if err == nil {
			c.record.acknowledge(key)
		}
		return err
	}
	key := c.record.newest()
	got, err := c.kv.Range(ctx, &pb.RangeRequest{Key: []byte(key)}, grpc.WaitForReady(true))
	if err == nil && len(got.Kvs) == 0 {
		c.record.notef("%s does not read the acknowledged write of %s", c.name, key)
	}
	return err
}

func (c *sickClient) leaseKey() string { return "/leases/" + c.name }

// keepLease puts a key with a lease, and renews that until ctx ends.
func (c *sickClient) keepLease(ctx context.Context) error {
	lease, err := pb.NewLeaseClient(c.conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(leaseTTL.Seconds())}, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	if _, err := c.kv.Put(ctx, &pb.PutRequest{Key: []byte(c.leaseKey()), Lease: lease.ID}); err != nil {
		return err
	}
	c.renewed.Store(new(time.Now()))
	if c.library == nil {
		go func() {
			for sleep(ctx, renewalInterval) == nil {
				go c.renewOnce(ctx, lease.ID)
			}
		}()
		return nil
	}
	renewals, err := c.library.KeepAlive(ctx, clientv3.LeaseID(lease.ID))
	if err != nil {
		return err
	}
	go func() {
		for range renewals {
			c.noteRenewal()
		}
		c.gaveUp.Store(ctx.Err() == nil)
	}()
	return nil
}

// renewOnce ignores errors: the lease's key shows what came of them.
func (c *sickClient) renewOnce(ctx context.Context, id int64) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	stream, err := pb.NewLeaseClient(c.conn).LeaseKeepAlive(ctx)
	if err != nil || stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) != nil {
		return
	}
	if _, err := stream.Recv(); err == nil {
		c.noteRenewal()
	}
}

func (c *sickClient) noteRenewal() {
	last := c.renewed.Swap(new(time.Now()))
	if time.Since(*last)+renewalInterval > leaseTTL {
		c.barely.Store(true)
	}
}

// nextEvents returns the events of a watch's next response, or false if the watch has ended.
type nextEvents func() ([]*mvccpb.Event, bool)

// watch holds a watch of all keys and one of quietKey. etcd's library has both twice: kube-apiserver requires a leader,
// and a lock does not.
func (c *sickClient) watch(ctx context.Context, revision int64) error {
	contexts := []context.Context{ctx}
	if c.library != nil {
		contexts = append(contexts, clientv3.WithRequireLeader(ctx))
	}
	for _, ctx := range contexts {
		for _, prefix := range []string{"/", quietKey} {
			next, err := c.openWatch(ctx, prefix, revision)
			if err != nil {
				return err
			}
			c.watching.Go(func() { c.follow(next, prefix, revision) })
		}
	}
	return nil
}

func (c *sickClient) openWatch(ctx context.Context, prefix string, revision int64) (nextEvents, error) {
	if c.library != nil {
		responses := c.library.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(revision))
		return func() ([]*mvccpb.Event, bool) {
			response, open := <-responses
			if errors.Is(response.Err(), rpctypes.ErrNoLeader) {
				c.noLeader.Add(1)
			}
			return response.Events, open
		}, nil
	}
	stream, err := pb.NewWatchClient(c.conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	next := func() ([]*mvccpb.Event, bool) {
		response, err := stream.Recv()
		return response.GetEvents(), err == nil && !response.Canceled
	}
	create := &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), StartRevision: revision}
	return next, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
}

// follow reads a watch up to the write of quietKey. A watch that ends before is broken.
func (c *sickClient) follow(next nextEvents, prefix string, revision int64) {
	for events, open := next(); open; events, open = next() {
		for _, e := range events {
			if prefix != quietKey && e.Kv.ModRevision != revision { // each revision has one event
				c.record.notef("a watch of %s gets revision %d instead of %d", c.name, e.Kv.ModRevision, revision)
			}
			if string(e.Kv.Key) == quietKey {
				return
			}
			revision = e.Kv.ModRevision + 1
		}
	}
	c.broken.Add(1)
}
