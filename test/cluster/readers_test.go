// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// TestReaderOnASmallDisk reads the store's file all the time, on a disk that has no space for a long -wal file. No
// write may be refused.
func TestReaderOnASmallDisk(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	server := harness.Start(t, harness.Keelson, harness.Options{DataDir: filepath.Join(smallDisk(t), "data")})
	load := &copyLoad{kv: pb.NewKVClient(server.Conn(t))}
	for range 20 {
		f, err := os.Open(filepath.Join(server.DataDir(), "member", "snap", "keelson.db"))
		if err != nil {
			t.Fatal(err)
		}
		var revision int64
		for range 20 {
			revision = mustPut(t, load.kv, "key", harness.Noise(fullValueBytes))
		}
		if _, err := load.kv.Compact(t.Context(), &pb.CompactionRequest{Revision: revision, Physical: true}); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestSlowCopy stalls in the middle of the store's file for longer than a copy may pause between files, while clients
// write and compact. The file must not change, and the copy must start.
func TestSlowCopy(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	server := harness.Start(t, harness.Keelson, harness.Options{})
	load := &copyLoad{kv: pb.NewKVClient(server.Conn(t))}
	for i := range 20 {
		mustPut(t, load.kv, fullKey(i), harness.Noise(fullValueBytes))
	}
	server.Stop()
	store := filepath.Join("member", "snap", "keelson.db")
	server.Restart()
	f, err := os.Open(filepath.Join(server.DataDir(), store))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // it was only read
	first, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for i := range 65 {
		mustPut(t, load.kv, fullKey(i%20), harness.Noise(fullValueBytes))
		load.compact(t)
		<-ticker.C
	}
	if last, err := io.ReadAll(io.NewSectionReader(f, 0, int64(len(first)))); err != nil || !bytes.Equal(first, last) {
		t.Errorf("the file has changed while it was open: %v", err)
	}
	mustPut(t, load.kv, "last", "") // at a compacted revision, the original would give the hash of the compaction
	dir := filepath.Join(t.TempDir(), "copy")
	if out, err := exec.CommandContext(t.Context(), "cp", "-r", server.DataDir(), dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if !startsOnCopy(t, server, dir, []int64{0}) {
		t.Error("the copy is refused")
	}
}
