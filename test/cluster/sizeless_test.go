// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// A file system that reports no sizes is not full: a member accepts writes on it, and its snapshot is saved, restored
// and given to etcd there.
func TestFileSystemWithoutSizes(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	dir := t.TempDir()
	if err := syscall.Mount("none", dir, "tmpfs", 0, "size=0"); err != nil {
		t.Skipf("needs the right to mount a file system: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	keelsonctl := func(args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), args...)
		cmd.Env = harness.CleanEnviron()
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("keelsonctl %v: %v\n%s", args, err, out)
		}
	}
	server := harness.Start(t, harness.Keelson, harness.Options{DataDir: filepath.Join(dir, "data")})
	mustPut(t, pb.NewKVClient(server.Conn(t)), "key", "value")
	place := filepath.Join(dir, "snapshots")
	keelsonctl("snapshot", "save", "--endpoints", server.Endpoint(), place)
	server.Stop()
	keelsonctl("snapshot", "restore", filepath.Join(place, "latest"), "--data-dir", filepath.Join(dir, "restored"))
	keelsonctl("migrate", "run", "--from", server.DataDir(), "--to", "etcd:"+filepath.Join(dir, "etcd"), "--etcd-version=3.7")
}
