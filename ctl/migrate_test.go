// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/test/harness"
)

// TestMigrate covers each command's result and its refusals. The packages of the migrations have their own tests.
func TestMigrate(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	if _, err := s.Client(t).Put(t.Context(), "key", "value"); err != nil {
		t.Fatal(err)
	}
	dir, copied, missing := s.DataDir(), filepath.Join(t.TempDir(), "copy"), filepath.Join(t.TempDir(), "missing")
	for _, step := range []struct {
		args      string
		code      int
		out, errs string // parts
	}{
		{"plan", 1, "", "--from is missing"},
		{"finish --dry-run", 1, "", "--from is missing"},
		{"run --from http://127.0.0.1:1 --command-timeout 100ms --to " + copied, 1, "", "Check that the server is running"},
		{"plan --from " + dir, 1, "", "Stop the server that uses the data directory"},
		{"run --from " + missing, 1, "", "holds no member"},
		{"stop", 0, "", ""},
		{"plan --etcd-version 3.7 --from " + dir + " --to etcd:" + dir, 0, "move keelson's store to", ""},
		{"plan --etcd-version newest --from " + dir, 1, "", "is not a minor version such as 3.6"},
		{"undo --etcd-version 3.7 --dry-run -o json --from " + dir, 0, `"revision": 2`, ""},
		{"run --from " + dir, 0, "keelson", ""}, // as after a killed run
		{"run --from " + dir + " --to " + copied, 1, "", "already belongs to keelson"},
		{"verify --from " + dir, 2, "", "cannot find etcd's store"},
		{"verify --idle 1s --from " + dir, 1, "", "unknown flag: --idle"},
		{"verify --help", 0, "Data directory of the copy", ""},
		{"run --etcd-version 3.7 --from " + dir + " --to etcd:" + copied, 0, copied, ""},
		{"run --etcd-version 3.7 --from " + dir + " --to etcd:" + copied, 0, copied, ""}, // as after a killed run
		{"run --etcd-version 3.6 --from " + dir + " --to etcd:" + copied, 1, "", "the directory is not empty"},
		{"verify --from " + dir + " --to etcd:" + copied, 0, "COMPARED AT", ""},
		{"finish -o json --from " + dir, 0, `"freedBytes": 0`, ""},
		{"undo --etcd-version 3.7 --from " + dir, 0, "etcd", "etcd can start on " + dir + " now"},
		{"finish --from " + dir, 1, "", "no keelson store"},
	} {
		if step.args == "stop" {
			s.Stop()
			continue
		}
		code, out, errs := run(t, append([]string{"migrate"}, strings.Fields(step.args)...)...)
		if code != step.code || !strings.Contains(out, step.out) || !strings.Contains(errs, step.errs) {
			t.Errorf("%s: exit code %d\nstandard output: %s\nstandard error: %s", step.args, code, out, errs)
		}
	}
	if _, err := os.Stat(missing); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a mistyped --from was created: %v", err)
	}
}

// TestCopyOfEtcd34 covers that a running etcd 3.4 is refused before anything is written.
func TestCopyOfEtcd34(t *testing.T) {
	s := harness.Start(t, harness.Etcd34, harness.Options{})
	to := filepath.Join(t.TempDir(), "copy")
	for _, command := range []string{"plan", "run"} {
		code, out, errs := run(t, "migrate", command, "--from", s.URL(), "--to", to)
		if code != 1 || !strings.Contains(errs, "Upgrade the source cluster to etcd 3.5") {
			t.Errorf("%s: exit code %d\n%s%s", command, code, out, errs)
		}
	}
	if _, err := os.Stat(to); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the target was created: %v", err)
	}
}

// TestPlanWithUsers covers the advice for a cluster whose members may check permissions differently.
func TestPlanWithUsers(t *testing.T) {
	members := harness.StartMembers(t, harness.Etcd35, 2, harness.Options{}, nil)
	c := members[0].Client(t)
	_, added := c.UserAdd(t.Context(), "root", "secret")
	_, granted := c.UserGrantRole(t.Context(), "root", "root")
	_, enabled := c.AuthEnable(t.Context())
	if err := errors.Join(added, granted, enabled); err != nil {
		t.Fatal(err)
	}
	for _, s := range members {
		s.Stop()
	}
	if code, out, errs := run(t, "migrate", "plan", "--from", members[0].DataDir()); code != 0 || !strings.Contains(out, "first upgrade all members to etcd 3.5.36") {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
}

// TestPlannedSpace covers what a migration needs beside the new store: a copy of a running member has a snapshot there,
// and the way to etcd leaves space for the log.
func TestPlannedSpace(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	type sizes struct {
		From        struct{ StoreBytes int64 }
		NeededBytes int64
	}
	planned := func(args ...string) (p sizes) {
		t.Helper()
		code, out, errs := run(t, append([]string{"migrate", "plan", "-o", "json"}, args...)...)
		if err := json.Unmarshal([]byte(out), &p); code != 0 || err != nil {
			t.Fatalf("exit code %d, %v\n%s%s", code, err, out, errs)
		}
		return p
	}
	if p := planned("--from", s.URL(), "--to", filepath.Join(t.TempDir(), "copy")); p.NeededBytes != 2*p.From.StoreBytes+wal.SegmentSizeBytes {
		t.Errorf("a copy of %d bytes needs %d", p.From.StoreBytes, p.NeededBytes)
	}
	s.Stop()
	if p := planned("--from", s.DataDir(), "--to", "etcd:"+s.DataDir(), "--etcd-version=3.7"); p.NeededBytes != p.From.StoreBytes+boltfile.SpareBytes {
		t.Errorf("the way back of %d bytes needs %d", p.From.StoreBytes, p.NeededBytes)
	}
}

// TestCopyWithoutSpace copies a running member to a disk that is too small. Only flags that the command has can help.
func TestCopyWithoutSpace(t *testing.T) {
	small := t.TempDir()
	if err := syscall.Mount("tmpfs", small, "tmpfs", 0, "size=512k"); err != nil {
		t.Skipf("needs a small file system: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(small, 0); err != nil {
			t.Error(err)
		}
	})
	s := harness.Start(t, harness.Keelson, harness.Options{})
	if _, err := s.Client(t).Put(t.Context(), "key", strings.Repeat("x", 1<<20)); err != nil {
		t.Fatal(err)
	}
	code, _, errs := run(t, "migrate", "run", "--from", s.URL(), "--to", small, "--to-wal-dir", filepath.Join(t.TempDir(), "wal"))
	if code != 1 || !strings.Contains(errs, "no space left") || strings.Contains(errs, "--temp-dir") {
		t.Errorf("exit code %d: %s", code, errs)
	}
}
