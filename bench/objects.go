// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// objectWriters write at the same time. They share one connection to each member, as those of a kube-apiserver do.
	objectWriters = 50
	// bufferBytes is more than any maker needs.
	bufferBytes = 128 << 10
)

// maker returns object n after so many updates. The value may be in buffer.
type maker func(buffer []byte, n, version int) (key, value []byte, err error)

// objects are what a kube-apiserver stores. Their rows share one server, usually with mutual TLS.
type objects struct {
	count int
	// bytes is about the size of one. It decides the quota, the timeouts and the disk space that a run asks for.
	bytes   int
	prepare func(ctx context.Context, count int) (maker, error)
	maker   maker // nil until the first server needs it
	// plain objects are written by puts, and without TLS.
	plain bool
}

// volume is about the size of all values.
func (o *objects) volume() int64 { return int64(o.count) * int64(o.bytes) }

// dataset is what a server has of its objects.
type dataset struct {
	*objects
	revisions  []int64       // of each object; nil before the load
	valueBytes int64         // of the load
	load       measurement   // of the load
	updates    measurement   // of all updates; zero before them
	compaction measurement   // that removes no object; zero before it
	period     *steadyPeriod // nil before it
	steady     steadyWriter
	checks     map[string]cacheCheck // by the form of their lists
	version    int                   // of the last update of a turn
	turns      []measurement         // of the updates under a watch
	restarted  bool
	incident   incident
}

// withClient calls use with a client of so many connections.
func (s *server) withClient(conns int, use func(c *client) (measurement, error)) (measurement, error) {
	c, err := s.dial(conns)
	if err != nil {
		return measurement{}, err
	}
	defer func() { _ = c.close() }() // every answer has arrived
	return use(c)
}

// writeObjects writes some versions of the first count objects, one version after the other. The value is the number
// of writes in a second. It also returns the size of all values.
func (s *server) writeObjects(ctx context.Context, count int, versions ...int) (measurement, int64, error) {
	var size int64
	m, err := s.withClient(len(s.addresses), func(c *client) (measurement, error) {
		return s.metered(ctx, func() (float64, latencies, error) {
			var all latencies
			began := time.Now()
			for _, version := range versions {
				some, bytes, err := s.dataset.write(ctx, c, count, version, nil)
				if err != nil {
					return 0, nil, err
				}
				all = append(all, some...)
				size += bytes
			}
			return float64(len(all)) / time.Since(began).Seconds(), all, nil
		})
	})
	return m, size, err
}

// write writes one version of the first count objects. It also returns the size of the values. events may be nil.
func (s *dataset) write(ctx context.Context, c *client, count, version int, events *watchCaches) (latencies, int64, error) {
	var size atomic.Int64
	buffers := make([][bufferBytes]byte, objectWriters)
	all := make(latencies, count)
	err := forEach(ctx, objectWriters, count, func(ctx context.Context, caller, n int) error {
		key, value, err := s.maker(buffers[caller][:], n, version)
		if err != nil {
			return err
		}
		size.Add(int64(len(value)))
		start := time.Now()
		if s.plain {
			s.revisions[n], err = putObject(ctx, c.kv(caller), key, value)
		} else {
			s.revisions[n], err = writeObject(ctx, c.kv(caller), key, value, s.revisions[n])
		}
		all[n] = time.Since(start)
		if events != nil {
			events.expect(s.revisions[n], start)
		}
		return err
	})
	return all, size.Load(), err
}

// putObject puts a value, and returns its revision.
func putObject(ctx context.Context, kv pb.KVClient, key, value []byte) (int64, error) {
	resp, err := kv.Put(ctx, &pb.PutRequest{Key: key, Value: value})
	return resp.GetHeader().GetRevision(), err
}

// writeObject puts a value if the key's mod revision is expected, as kube-apiserver does, and returns the new one. A
// server that stalls answers with a timeout. The write is sent again then, and counts as a slow one.
func writeObject(ctx context.Context, kv pb.KVClient, key, value []byte, expected int64) (int64, error) {
	const attempts = 20
	get := &pb.RangeRequest{Key: key}
	r := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: expected}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}},
	}
	for attempt := 1; ; attempt++ {
		if expected != 0 || attempt > 1 {
			r.Failure = []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: get}}}
		}
		// The limit ends the wait for a server that has died.
		ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
		resp, err := kv.Txn(ctx, r)
		cancel()
		switch {
		case status.Code(err) == codes.Unavailable && attempt < attempts:
			continue
		case err != nil:
			return 0, fmt.Errorf("write %s: %w", key, err)
		case resp.Succeeded:
			return resp.Header.Revision, nil
		case attempt > 1 && len(resp.Responses[0].GetResponseRange().GetKvs()) == 1: // an earlier attempt has succeeded
			return resp.Responses[0].GetResponseRange().Kvs[0].ModRevision, nil
		}
		return 0, errConflict
	}
}

// loadObjects creates the objects, unless an earlier row has. The value is the number of writes in a second.
func loadObjects(ctx context.Context, s *server) (_ measurement, err error) {
	if s.dataset.revisions == nil {
		s.dataset.revisions = make([]int64, s.dataset.count)
		s.dataset.load, s.dataset.valueBytes, err = s.writeObjects(ctx, s.dataset.count, 0)
	}
	return s.dataset.load, err
}

// runner measures a row.
type runner = func(context.Context, *server) (measurement, error)

// after makes a row that needs the work of another one, which need not have been selected.
func after(first, run runner) runner {
	return func(ctx context.Context, s *server) (measurement, error) {
		if _, err := first(ctx, s); err != nil {
			return measurement{}, err
		}
		if err := s.resume(ctx); err != nil {
			return measurement{}, err
		}
		return run(ctx, s)
	}
}

// updateObjects writes some versions of the first count objects, unless an earlier row has. The value is the number of
// writes in a second.
func updateObjects(count int, versions ...int) runner {
	write := after(loadObjects, func(ctx context.Context, s *server) (measurement, error) {
		m, _, err := s.writeObjects(ctx, count, versions...)
		return m, err
	})
	return func(ctx context.Context, s *server) (_ measurement, err error) {
		if s.dataset.updates == (measurement{}) {
			s.dataset.updates, err = write(ctx, s)
		}
		return s.dataset.updates, err
	}
}
