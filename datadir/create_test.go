// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/test/harness"
)

// TestCreateLeavesNothing after an error of the store, such as a full disk.
func TestCreateLeavesNothing(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.Stop()
	from := New(s.DataDir(), "")
	m, err := from.openLeaving(context.Background(), from.StoreOptions(clockwork.NewRealClock(), nil), "3.7", zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	defer m.close()
	parent := t.TempDir()
	to := New(filepath.Join(parent, "data"), filepath.Join(parent, "wal"))
	start := Start{Identity: m.Identity, Snapshot: m.snapshot, State: m.state, Entries: m.entries, WriteStore: func(Dir) error { return boltfile.ErrDiskFull }}
	if err := to.Create(start, zap.NewNop()); !errors.Is(err, boltfile.ErrDiskFull) {
		t.Errorf("error %v", err)
	}
	for _, pattern := range []string{"wal/*", "data/*"} {
		if left, err := filepath.Glob(filepath.Join(parent, pattern)); err != nil || len(left) > 0 {
			t.Errorf("%v are left: %v", left, err)
		}
	}
}

// TestCreateAfterKill repeats a call that was killed when the log had its place, and the rest of the member had not.
// The log of another member must stay.
func TestCreateAfterKill(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.Stop()
	for _, log := range []string{"wal", "data/wal"} {
		parent := t.TempDir()
		to := New(filepath.Join(parent, "data"), filepath.Join(parent, log))
		createAfterKill(t, to, func() error { return copyToEtcd(t, New(s.DataDir(), ""), to) })
	}
}

// copyToEtcd copies a stopped member as "keelsonctl migrate run" does.
func copyToEtcd(t *testing.T, from, to Dir) error {
	t.Helper()
	s, err := from.OpenStopped(t.Context(), t.TempDir())
	if err != nil {
		return err
	}
	return errors.Join(s.CopyToEtcd(t.Context(), to, "3.7", zap.NewNop()), s.Close())
}

func createAfterKill(t *testing.T, to Dir, create func() error) {
	t.Helper()
	build := New(filepath.Join(to.Data, unfinished), "")
	interrupt := func() error {
		note, err := to.describeLog(to.WAL)
		return errors.Join(err, os.Mkdir(build.Data, 0o700), os.Rename(to.member(), build.member()), os.Symlink(note, to.movedLog()))
	}
	if err := errors.Join(create(), interrupt()); err != nil {
		t.Fatal(err)
	}
	if err := create(); err != nil {
		t.Errorf("%s: the repeated call: %v", to.WAL, err)
	}
	if err := errors.Join(to.CheckCreated(), interrupt()); err != nil {
		t.Fatal(err)
	}
	other := filepath.Join(t.TempDir(), "other")
	if err := errors.Join(os.Rename(to.WAL, other), os.CopyFS(to.WAL, os.DirFS(other))); err != nil {
		t.Fatal(err)
	}
	if err := create(); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("%s beside the log of another member: %v", to.WAL, err)
	}
	if left, err := os.ReadDir(to.WAL); err != nil || len(left) == 0 {
		t.Errorf("%s of another member: %v, %v", to.WAL, left, err)
	}
}

// TestCreateBesideOldLog creates a member after the files of the previous one were set aside, but not its log. The call
// that created the previous one was killed just before its end.
func TestCreateBesideOldLog(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.Stop()
	parent := t.TempDir()
	to := New(filepath.Join(parent, "data"), filepath.Join(parent, "wal"))
	create := func() error { return copyToEtcd(t, New(s.DataDir(), ""), to) }
	build := New(filepath.Join(to.Data, unfinished), "")
	if err := create(); err != nil {
		t.Fatal(err)
	}
	note, err := to.describeLog(to.WAL)
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{
		os.Mkdir(build.Data, 0o700), os.Rename(to.member(), build.member()), os.Symlink(note, to.movedLog()),
		os.Rename(build.member(), to.member()), // the last step before the kill
		os.Rename(to.member(), filepath.Join(parent, "aside")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := create(); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("error %v", err)
	}
	if left, err := os.ReadDir(to.WAL); err != nil || len(left) == 0 {
		t.Errorf("the old log: %v, %v", left, err)
	}
}

// TestCreateOnLinkedDisk keeps a link to a disk for the log, and the disk's root directory, also if a killed call had
// moved a log there. An empty member directory, which a lock leaves, is no member.
func TestCreateOnLinkedDisk(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.Stop()
	parent, disk := t.TempDir(), t.TempDir()
	to := New(filepath.Join(parent, "data"), filepath.Join(parent, "wal"))
	if err := errors.Join(os.MkdirAll(to.member(), 0o700), os.Mkdir(filepath.Join(disk, "lost+found"), 0o700), os.Symlink(disk, to.WAL)); err != nil {
		t.Fatal(err)
	}
	build := New(filepath.Join(to.Data, unfinished), "")
	for range 2 {
		if err := copyToEtcd(t, New(s.DataDir(), ""), to); err != nil {
			t.Fatal(err)
		}
		link, err := os.Readlink(to.WAL)
		if files, _ := filepath.Glob(filepath.Join(disk, "*.wal")); err != nil || link != disk || len(files) == 0 {
			t.Errorf("link to %q, which holds %v: %v", link, files, err)
		}
		note, err := to.describeLog(to.WAL)
		if err := errors.Join(err, os.Mkdir(build.Data, 0o700), os.Rename(to.member(), build.member()), os.Symlink(note, to.movedLog())); err != nil {
			t.Fatal(err)
		}
		if err := to.CheckCreated(); err == nil {
			t.Error("a server would start on an incomplete member")
		}
	}
}
