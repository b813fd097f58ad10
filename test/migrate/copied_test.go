// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestCopyWithLogFirst has a copy of a running member in which the store's -wal file ends after the log. The commands
// must take it as a start does.
func TestCopyWithLogFirst(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
	put(t, s, 1, 10)
	s.Stop()
	s.Become(harness.Keelson).Restart()
	d, copied := datadir.New(s.DataDir(), ""), datadir.New(t.TempDir(), "")
	open, err := os.Open(d.Store()) // which puts off checkpoints
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = open.Close() }() // it was not written
	put(t, s, 1, 20)
	if err := os.MkdirAll(copied.Snap(), 0o700); err != nil {
		t.Fatal(err)
	}
	copyOver(t, d.WAL, copied.WAL)
	put(t, s, 1, 30)
	const keys = "SELECT key FROM live"
	for { // until the last write is in the -wal file
		out, code := try(t, "sql", keys, "--data-dir", d.Data)
		if code != 0 {
			t.Fatal(out)
		}
		if strings.Contains(out, "size-30") {
			break
		}
	}
	copyOver(t, d.Snap(), copied.Snap())

	if out, code := try(t, "sql", keys, "--data-dir", copied.Data); code != 0 || !strings.Contains(out, "size-20") || strings.Contains(out, "size-30") {
		t.Errorf("sql: exit code %d\n%s", code, out)
	}
	if out, _ := try(t, "sql", keys, "--snapshot", copied.Store()); !strings.Contains(out, "size-30") {
		t.Errorf("the store by its name lacks a write:\n%s", out)
	}
	for _, command := range []string{"plan", "run"} {
		to := "--to=etcd:" + filepath.Join(t.TempDir(), "etcd")
		if out, code := try(t, "migrate", command, "--from", copied.Data, to, "--etcd-version=3.7"); code != 0 {
			t.Errorf("%s: exit code %d\n%s", command, code, out)
		}
	}

	// The database file alone ends after the log, too.
	s.Stop()
	later := datadir.New(t.TempDir(), "")
	copyOver(t, copied.Data, later.Data)
	copyOver(t, d.Snap(), later.Snap())
	if out, code := try(t, "migrate", "plan", "--from", later.Data); code == 0 || !strings.Contains(out, "the write-ahead log ends before the store") {
		t.Errorf("plan without the end of the log: exit code %d\n%s", code, out)
	}
}
