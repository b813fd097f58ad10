// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// value returns n bytes that do not compress to nothing.
func value(n int, rng *rand.Rand) []byte {
	v := make([]byte, n)
	for i := range v {
		v[i] = byte('a' + rng.IntN(26))
	}
	return v
}

// letters is what anyValue cuts its values from.
var letters = sync.OnceValue(func() []byte { return value(32<<20, rand.New(rand.NewPCG(1, 1))) })

// anyValue returns n bytes that are not similar to the last ones. keelson would store equal values in almost no space.
func anyValue(n int) []byte {
	at := rand.IntN(len(letters()) - n)
	return letters()[at : at+n : at+n]
}

// putLoad puts values of so many bytes under keys of which each caller has some of its own.
type putLoad struct {
	callers, conns, bytes int
	duration              time.Duration
}

func (l putLoad) run(ctx context.Context, s *server) (measurement, error) {
	c, err := dial(s.addresses, l.conns)
	if err != nil {
		return measurement{}, err
	}
	defer c.close()
	const keys = 100
	return load{callers: l.callers, duration: l.duration, op: func(ctx context.Context, i int, rng *rand.Rand) error {
		return c.put(ctx, i, fmt.Sprintf("/registry/configmaps/bench-%04d/%04d", i, rng.IntN(keys)), anyValue(l.bytes))
	}}.measure(ctx, s)
}

const (
	leaseBytes = 320
	// leaseCallers renew the Leases of many nodes.
	leaseCallers = 500
)

// errConflict is an optimistic update that failed though nobody else updates the key.
var errConflict = errors.New("a transaction found another revision than it should have")

// leaseLoad updates the Leases of nodes as kube-apiserver does: a put if the mod revision is the one last seen, with a
// get otherwise. Each caller has Leases of its own. perSecond is as in load.
type leaseLoad struct {
	nodes, callers, perSecond int
	duration                  time.Duration
}

func (l leaseLoad) run(ctx context.Context, s *server) (measurement, error) {
	c, err := dial(s.addresses, 10)
	if err != nil {
		return measurement{}, err
	}
	defer c.close()
	revisions, err := fill(ctx, c, l.nodes, func(n int) *pb.PutRequest {
		return &pb.PutRequest{Key: leaseKey(n), Value: anyValue(leaseBytes)}
	})
	if err != nil {
		return measurement{}, err
	}
	own := l.nodes / l.callers
	update := func(ctx context.Context, i int, rng *rand.Rand) error {
		n := i*own + rng.IntN(own)
		revision, err := updateLease(ctx, c, n, revisions[n], anyValue(leaseBytes))
		revisions[n] = revision
		return err
	}
	return load{callers: l.callers, perSecond: l.perSecond, duration: l.duration, op: update}.measure(ctx, s)
}

// leaseKey is the key of node n's Lease.
func leaseKey(n int) []byte { return fmt.Appendf(nil, "/registry/leases/kube-node-lease/node-%06d", n) }

// updateLease puts node n's Lease if its mod revision is expected, and returns the new one.
func updateLease(ctx context.Context, c *client, n int, expected int64, v []byte) (int64, error) {
	key := leaseKey(n)
	resp, err := c.kv(n).Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{
			Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: expected},
		}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: v}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
	})
	if err != nil {
		return 0, err
	}
	if !resp.Succeeded {
		return 0, errConflict
	}
	return resp.Header.Revision, nil
}

const (
	podBytes  = 1024
	podsStart = "/registry/pods/"
	podsEnd   = "/registry/pods0"
)

// podNamespaces is the number of namespaces of the pods.
const podNamespaces = 50

// podNamespace is how the keys of the pods in namespace i begin.
func podNamespace(i int) string { return fmt.Sprintf("%snamespace-%02d/", podsStart, i) }

// podKey is the key of pod n, in one of the namespaces.
func podKey(n int) string { return fmt.Sprintf("%spod-%07d", podNamespace(n%podNamespaces), n) }

// loadPods puts pods 0 to n-1, each by a request of its own, as API servers would have.
func loadPods(ctx context.Context, s *server, n int) error {
	const callers, conns = 200, 20
	c, err := dial(s.addresses, conns)
	if err != nil {
		return err
	}
	defer c.close()
	err = forEach(ctx, callers, n, func(ctx context.Context, caller, pod int) error {
		return c.put(ctx, caller, podKey(pod), value(podBytes, rand.New(rand.NewPCG(uint64(pod), 1))))
	})
	if err != nil {
		return fmt.Errorf("load pods: %w", err)
	}
	return nil
}

// fill sends the puts 0 to n-1 in transactions, which takes less time than one request for each. Puts that are less
// than txnPuts apart must have different keys. It returns the revision of each.
func fill(ctx context.Context, c *client, n int, put func(i int) *pb.PutRequest) ([]int64, error) {
	const callers, txnPuts = 10, 100 // servers allow 128 operations by default
	revisions := make([]int64, n)
	err := forEach(ctx, callers, (n+txnPuts-1)/txnPuts, func(ctx context.Context, caller, txn int) error {
		first, end := txn*txnPuts, min((txn+1)*txnPuts, n)
		r := &pb.TxnRequest{}
		for i := first; i < end; i++ {
			r.Success = append(r.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put(i)}})
		}
		resp, err := c.kv(caller).Txn(ctx, r)
		if err != nil {
			return fmt.Errorf("fill: %w", err)
		}
		for i := first; i < end; i++ {
			revisions[i] = resp.Header.Revision
		}
		return nil
	})
	return revisions, err
}

// loadRate is the number of pods that an empty store takes in a second until it has n.
func loadRate(n int) func(context.Context, *server) (measurement, error) {
	return func(ctx context.Context, s *server) (measurement, error) {
		m, err := s.metered(ctx, func() (float64, latencies, error) {
			start := time.Now()
			err := loadPods(ctx, s, n)
			return float64(n) / time.Since(start).Seconds(), nil, err
		})
		m.cpu /= time.Duration(n)
		m.writtenBytes /= float64(n)
		return m, err
	}
}
