// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

const (
	// soakNamespaces exist at a time. Each has soakObjects of each resource, and its Pods are those of one Deployment.
	soakNamespaces  = 100
	soakObjects     = 4
	soakDeployments = 5000

	soakEvents = "/registry/events/"
)

// soakLoad is the work of a cluster whose size stays the same, while no namespace, field manager, lease, connection or
// custom resource ever returns.
type soakLoad struct {
	pod       maker
	cycles    int   // that are complete
	repeated  int   // attempts at a cycle that have failed
	revision  int64 // of the last write
	latencies latencies
}

// run does so many cycles on the first member. It catches up after a fault, so each day has the same work.
func (l *soakLoad) run(ctx context.Context, s *server, cycles int) (outcome, error) {
	l.latencies = nil
	began := time.Now()
	for i := range cycles {
		if err := retry(ctx, func(ctx context.Context) error {
			err := l.cycle(ctx, s)
			if err != nil {
				l.repeated++
			}
			return err
		}); err != nil {
			return outcome{}, err
		}
		l.cycles++
		if err := sleep(ctx, time.Duration(i+1)*soakCycle-time.Since(began)); err != nil {
			return outcome{}, err
		}
	}
	return outcome{latencies: l.latencies, elapsed: time.Since(began)}, nil
}

// cycle creates and updates the objects of a new namespace under a watch, deletes the oldest namespace, and compacts up
// to the cycle before.
func (l *soakLoad) cycle(ctx context.Context, s *server) error {
	c, err := s.dial(1)
	if err != nil {
		return err
	}
	defer func() { _ = c.close() }() // leaves the watch for the server to clean up
	w, err := startWatcher(ctx, c, 0, "/registry/", "/registry0")
	if err != nil {
		return err
	}
	go w.drain()
	lease, err := pb.NewLeaseClient(c.conn(0)).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 10})
	if err != nil {
		return err
	}
	var written *pb.TxnResponse
	for version := range 2 {
		ops, err := l.puts(version, lease.ID)
		if err != nil {
			return err
		}
		began := time.Now()
		if written, err = c.kv(0).Txn(ctx, &pb.TxnRequest{Success: append(ops, l.deletions()...)}); err != nil {
			return err
		}
		l.latencies = append(l.latencies, time.Since(began))
	}
	_, err = c.kv(0).Compact(ctx, &pb.CompactionRequest{Revision: max(l.revision, 1)})
	if err != nil && !errors.Is(err, rpctypes.ErrGRPCCompacted) { // by an attempt that got no answer
		return err
	}
	l.revision = written.Header.Revision
	return nil
}

// soakResources are the prefixes of a cycle's objects. Every tenth cycle has a new custom resource.
func soakResources(cycle int) []string {
	return []string{podsStart, soakEvents, "/registry/secrets/", fmt.Sprintf("/registry/g%d.example.com/widgets/", cycle/10)}
}

func (l *soakLoad) puts(version int, lease int64) (ops []*pb.RequestOp, err error) {
	const object = `{"apiVersion":"v1","kind":"Widget","metadata":{"name":"o%d","managedFields":[{"manager":"m%d"}]},"spec":{"n":%d}}`
	for _, resource := range soakResources(l.cycles) {
		for i := range soakObjects {
			put := &pb.PutRequest{
				Key:   fmt.Appendf(nil, "%sns%d/o%d", resource, l.cycles, i),
				Value: fmt.Appendf(nil, object, i, l.cycles, version),
			}
			switch resource {
			case podsStart:
				if _, put.Value, err = l.pod(make([]byte, bufferBytes), l.cycles+i*soakDeployments, version); err != nil {
					return nil, err
				}
			case soakEvents:
				put.Lease = lease
			}
			ops = append(ops, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}
	}
	return ops, nil
}

func (l *soakLoad) deletions() (ops []*pb.RequestOp) {
	oldest := l.cycles - soakNamespaces
	for _, resource := range soakResources(oldest) {
		namespace := fmt.Sprint(resource, "ns", oldest)
		all := &pb.DeleteRangeRequest{Key: []byte(namespace + "/"), RangeEnd: []byte(namespace + "0")}
		ops = append(ops, &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: all}})
	}
	return ops
}
