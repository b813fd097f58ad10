// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Under the race detector, pools drop buffers at random.

//go:build !race

package etcdapi

import (
	"math"
	"math/rand/v2"
	"runtime"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// allocationsOf returns how often the process allocates a value that a client puts, alone and in a transaction. done
// returns when all members have applied a write. The cheapest write counts, because a pool may be empty at any time.
func allocationsOf(t *testing.T, client *clientv3.Client, done func()) (put, txn int) {
	t.Helper()
	kv := pb.NewKVClient(client.ActiveConnection())
	ctx := testContext(t)
	r := &pb.PutRequest{Key: []byte("/registry/pods/a/b"), Value: make([]byte, 120<<10)}
	random := rand.NewChaCha8([32]byte{})
	count := func(write func() error) int {
		least := uint64(math.MaxUint64)
		for range 20 {
			_, _ = random.Read(r.Value) // never fails
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			if err := write(); err != nil {
				t.Fatal(err)
			}
			done()
			runtime.ReadMemStats(&after)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		return int(least) / len(r.Value)
	}
	put = count(func() error {
		_, err := kv.Put(ctx, r)
		return err
	})
	txn = count(func() error {
		_, err := kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: r}}}})
		return err
	})
	return put, txn
}

// A value is allocated as an entry of the log, and as a KeyValue of the store.
func TestValueIsAllocatedTwice(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	if put, txn := allocationsOf(t, n.client(), func() {}); put > 2 || txn > 2 {
		t.Errorf("the value of a put is allocated %d times, that of a transaction %d times", put, txn)
	}
}

// The members of a trio share the leader's entry, because their messages are not encoded. Each has its KeyValue, and a
// follower copies what it forwards.
func TestValueIsAllocatedOnceForEachMember(t *testing.T) {
	c := startTrio(t, trioOptions{})
	for m, most := range map[*third]int{c.leader(): 4, c.followers()[0]: 5} {
		if put, txn := allocationsOf(t, c.client(m), c.caughtUp); put > most || txn > most {
			t.Errorf("%v: a put's value is allocated %d times, a transaction's %d times, want %d", m, put, txn, most)
		}
	}
}
