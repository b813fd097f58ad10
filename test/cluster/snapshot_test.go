// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestSnapshotUnderLoad takes snapshots of a server during writes and compactions. Each snapshot must have one
// consistent state, with the server's hash at its revision. An etcd must be able to start with the last one.
func TestSnapshotUnderLoad(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, serverKind(t), harness.Options{})
	client := server.Client(t)
	stop := loadServer(t, client)
	etcdutl := harness.Build(t, harness.Etcdutl)
	path := filepath.Join(t.TempDir(), "snapshot.db")
	for range 5 {
		var file fileHash
		now, err := client.Get(t.Context(), "x")
		if err != nil {
			t.Fatal(err)
		}
		// The compaction deletes rows during the snapshot.
		if _, err := client.Compact(t.Context(), now.Header.Revision-50); err != nil {
			t.Fatal(err)
		}
		if err := saveTo(t.Context(), client, path); err != nil {
			t.Fatal(err)
		}
		runTool(t, etcdutl, "snapshot", "status", path)
		if err := json.Unmarshal(runTool(t, etcdutl, "hashkv", path, "-w", "json"), &file); err != nil {
			t.Fatal(err)
		}
		if file.HashRevision < now.Header.Revision {
			t.Errorf("the snapshot ends at revision %d, %d was read before it", file.HashRevision, now.Header.Revision)
		}
		wantHash(t, server, file)
	}
	if err := saveTo(t.Context(), client, path); err != nil {
		t.Fatal(err)
	}
	stop()
	etcd := harness.New(t, harness.Etcd, harness.Options{Args: []string{"--log-level=error"}})
	runTool(t, etcdutl, "snapshot", "restore", path, "--data-dir="+etcd.DataDir(), "--name="+etcd.Name(),
		"--initial-cluster="+etcd.Name()+"="+etcd.PeerURL(), "--initial-advertise-peer-urls="+etcd.PeerURL())
	etcd.Restart()
	restored, err := pb.NewMaintenanceClient(etcd.Conn(t)).HashKV(t.Context(), &pb.HashKVRequest{})
	if err != nil {
		t.Fatal(err)
	}
	wantHash(t, server, fileHash{restored.Hash, restored.HashRevision, restored.CompactRevision})
}

// fileHash is the output of etcdutl hashkv.
type fileHash struct {
	Hash                          uint32
	HashRevision, CompactRevision int64
}

// wantHash compares a hash with the server's hash at the same revision.
func wantHash(t *testing.T, server *harness.Server, h fileHash) {
	t.Helper()
	got, err := pb.NewMaintenanceClient(server.Conn(t)).HashKV(t.Context(), &pb.HashKVRequest{Revision: h.HashRevision})
	if err != nil {
		t.Fatal(err)
	}
	if got.Hash != h.Hash || got.CompactRevision != h.CompactRevision {
		t.Errorf("hash %d after compaction at %d, the server has %d after %d", h.Hash, h.CompactRevision, got.Hash, got.CompactRevision)
	}
}

// loadServer starts writes and deletions until stop is called. It returns when there is enough data for the test.
func loadServer(t *testing.T, client *clientv3.Client) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	var writes atomic.Int64
	for w := range 4 {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Sprintf("key-%d-%d", w, i%50)
				_, err := client.Put(ctx, key, fmt.Sprint("value ", i))
				if err == nil && i%7 == 0 {
					_, err = client.Delete(ctx, key)
				}
				if err != nil && ctx.Err() == nil {
					t.Errorf("a write beside a snapshot: %v", err)
				}
				writes.Add(1)
			}
		})
	}
	stop = func() {
		cancel()
		writers.Wait()
	}
	t.Cleanup(stop)
	wantSoon(t, "writes", func() error {
		if n := writes.Load(); n < 300 {
			return fmt.Errorf("%d writes", n)
		}
		return nil
	})
	return stop
}

// saveTo writes a snapshot and its hash to a file, as etcdctl does.
func saveTo(ctx context.Context, client *clientv3.Client, path string) error {
	r, err := client.Snapshot(ctx)
	if err != nil {
		return err
	}
	data, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return err
	}
	if len(data)%512 != sha256.Size {
		return fmt.Errorf("a snapshot of %d bytes has no hash", len(data))
	}
	return os.WriteFile(path, data, 0o600)
}

// runTool runs a tool and returns its output.
func runTool(t *testing.T, path string, args ...string) []byte {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), serveTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = harness.CleanEnviron()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", filepath.Base(path), args, err, out)
	}
	return out
}

// awaitNextSegment waits until the log has reserved the space of its next segment in the background.
func awaitNextSegment(t *testing.T, dataDir string) {
	t.Helper()
	const segmentBytes = 64 * 1000 * 1000
	for deadline := time.Now().Add(serveTimeout); ; <-time.After(10 * time.Millisecond) {
		spare, err := filepath.Glob(filepath.Join(dataDir, "member", "wal", "*.tmp"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range spare {
			if info, err := os.Stat(path); err == nil && info.Size() >= segmentBytes {
				return
			}
		}
		if time.Now().After(deadline) {
			t.Fatalf("no segment is ready: %q", spare)
		}
	}
}

// TestSnapshotOnFullDisk saves a snapshot of a server whose disk has no space for it. A backup must not depend on free
// space, because it may be the last one.
func TestSnapshotOnFullDisk(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	disk := smallDisk(t)
	server := harness.Start(t, serverKind(t), harness.Options{DataDir: filepath.Join(disk, "data")})
	client := server.Client(t)
	for i := range 32 {
		if _, err := client.Put(t.Context(), fmt.Sprint("key-", i), harness.Noise(1<<20)); err != nil {
			t.Fatal(err)
		}
	}
	awaitNextSegment(t, server.DataDir())
	// A snapshot is read from the store's file, which needs all writes before the disk is full. HashKV waits for that.
	if _, err := client.HashKV(t.Context(), server.Endpoint(), 0); err != nil {
		t.Fatal(err)
	}
	ballast := leaveFree(t, disk, 8<<20)
	t.Cleanup(func() { _ = os.Remove(ballast) }) // the server writes the rest of its store when it stops
	path := filepath.Join(t.TempDir(), "snapshot.db")
	if err := saveTo(t.Context(), client, path); err != nil {
		t.Fatal(err)
	}
	runTool(t, harness.Build(t, harness.Etcdutl), "snapshot", "status", path)
}
