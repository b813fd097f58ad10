// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// runMounted runs keelsonctl while a directory is a file system of its own, read-only or not. The mount ends with the
// command, because it is in a namespace of its own.
func runMounted(t *testing.T, dir, access string, args ...string) (output string, code int) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can mount")
	}
	const mount = `mount --bind "$1" "$1" && mount -o "remount,bind,$0" "$1" && shift && exec "$@"`
	args = append([]string{"--mount", "sh", "-c", mount, access, dir, harness.Build(t, harness.Keelsonctl)}, args...)
	cmd := exec.CommandContext(limited(t), "unshare", args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// TestReadOnlySource migrates a member from a read-only file system, and compares the two.
func TestReadOnlySource(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Etcd, harness.Options{})
	s.Stop()
	copied := t.TempDir()
	for _, want := range []struct {
		command string
		code    int
		text    string
	}{{"run", 0, "keelson"}, {"verify", 0, "COMPARED AT"}} {
		output, code := runMounted(t, s.DataDir(), "ro", "migrate", want.command, "--from=etcd:"+s.DataDir(), "--to="+copied)
		if code != want.code || !strings.Contains(output, want.text) {
			t.Errorf("%s: exit code %d\n%s", want.command, code, output)
		}
	}
}

// TestReadOnlyBackup reads an object from a read-only copy of a data directory, and restores the store in it, which has
// a -wal file.
func TestReadOnlyBackup(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.Stop()
	store := datadir.New(s.DataDir(), "").Store()
	harness.WriteFile(t, store+"-wal", []byte("more"))
	for _, args := range [][]string{
		{"get", "configmaps", "--data-dir=" + s.DataDir()},
		{"snapshot", "restore", store, "--data-dir=" + filepath.Join(t.TempDir(), "restored")},
	} {
		output, code := runMounted(t, s.DataDir(), "ro", args...)
		if code != 0 {
			t.Errorf("%s: exit code %d\n%s", args, code, output)
		}
	}
}

// TestGiveBackMountedStore gives back a member whose folder for stores is a file system of its own.
func TestGiveBackMountedStore(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{Name: "m1"})
	put(t, s, 3, 10)
	s.Stop()
	snap := datadir.New(s.DataDir(), "").Snap()
	if output, code := runMounted(t, snap, "rw", "migrate", "undo", "--from="+s.DataDir(), "--etcd-version=3.7"); code != 0 {
		t.Fatalf("exit code %d\n%s", code, output)
	}
	s.Become(harness.Etcd).Restart()
	got, err := s.Client(t).Get(t.Context(), "size-", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || got.Count != 3 {
		t.Errorf("%v keys, want 3: %v", got, err)
	}
}
