// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"database/sql"
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/raftlog"
)

// TestFailedStore ends the leader's store before a write is applied there. The write is committed, so it must not be
// proposed again to the next leader: it would undo a later write. The failed member must not answer linearizable reads
// either.
func TestFailedStore(t *testing.T) {
	c := startTrio(t, trioOptions{})
	ctx := testContext(t)
	failed, other := c.leader(), c.followers()[0]
	// No entry of the server itself may come between the end of the store and the first write.
	eventually(t, "the final cluster version", func() bool { return failed.store.ClusterVersion() == "3.7.0" })
	endStore(t, c, failed)
	kv := pb.NewKVClient(c.client(failed).ActiveConnection()) // does not repeat requests
	first := make(chan error, 1)
	go func() {
		_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte("key"), Value: []byte("first")})
		first <- err
	}()
	client := c.client(other)
	eventually(t, "the first write on another member", func() bool {
		got, err := client.Get(ctx, "key", clientv3.WithSerializable())
		return err == nil && got.Count == 1
	})
	if _, err := client.Put(ctx, "key", "second"); err != nil {
		t.Fatal(err)
	}
	if got, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("key")}); err == nil {
		t.Errorf("the failed member answers a read with %v", got.Kvs)
	}
	for range failed.assembly.opts.snapshotStreams + 1 { // none waits for those before it
		stream, err := pb.NewMaintenanceClient(c.client(failed).ActiveConnection()).Snapshot(ctx, &pb.SnapshotRequest{})
		if err == nil {
			_, err = stream.Recv()
		}
		if err == nil || ctx.Err() != nil {
			t.Fatalf("a snapshot of the failed member ends with %v", err)
		}
	}
	// The process does this before it ends.
	if err := failed.log.TransferLeadership(ctx, 0); err != nil && !errors.Is(err, raftlog.ErrStopped) {
		t.Fatal(err)
	}
	if err := <-first; err == nil {
		t.Error("the failed member answers the first write")
	}
	got, err := client.Get(ctx, "key")
	if err != nil {
		t.Fatal(err)
	}
	if kv := got.Kvs[0]; string(kv.Value) != "second" || kv.Version != 2 {
		t.Errorf("the key has the value %q in version %d", kv.Value, kv.Version)
	}
}

// endStore writes to a member's database as another process would. The store's next transaction finds this, and ends
// the store.
func endStore(t *testing.T, c *trio, m *third) {
	t.Helper()
	if _, err := m.store.Persist(t.Context()); err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", "file:"+m.dbPath)
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.ExecContext(t.Context(), "CREATE TABLE foreign_table (x)")
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.client(m).Put(testContext(t), "other", ""); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of the store", func() bool { return m.store.Stats().DB.Err != nil })
}
