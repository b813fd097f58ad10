// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/sqldb"
)

// touchMember writes the files of a member, and one of a person beside its log.
func touchMember(t *testing.T, d Dir) {
	t.Helper()
	for _, path := range []string{d.Store(), filepath.Join(d.WAL, disk.FirstSegment), filepath.Join(d.WAL, "0.tmp"), filepath.Join(d.WAL, "notes")} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("x"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func wantNames(t *testing.T, dir string, want ...string) {
	t.Helper()
	files, err := os.ReadDir(dir)
	var got []string
	for _, f := range files {
		got = append(got, f.Name())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s holds %v, %v; want %v", dir, got, err, want)
	}
}

func TestInterruptedMoveIsFinished(t *testing.T) {
	d := New(t.TempDir(), t.TempDir())
	touchMember(t, d)
	folder := filepath.Join(d.Data, disk.AsidePrefix+"then")
	if err := errors.Join(moveFile(d.Snap(), New(folder+moving, "").Snap(), "keelson.db"), d.FinishMove()); err != nil {
		t.Fatal(err)
	}
	wantNames(t, d.WAL, "notes")
	wantNames(t, New(folder, "").WAL, "0.tmp", disk.FirstSegment)
	wantNames(t, New(folder, "").Snap(), "keelson.db")

	touchMember(t, d)
	if err := d.FinishMove(); err != nil || !slices.Equal(d.MovedAside(), []string{folder}) {
		t.Errorf("got %v, %v", d.MovedAside(), err)
	}
	wantNames(t, d.Snap(), "keelson.db")
}

func TestLogOnAnotherDiskStaysThere(t *testing.T) {
	other, err := os.MkdirTemp("/dev/shm", "keelson")
	if err != nil {
		t.Skipf("needs a second file system: %v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(other) })
	d := New(t.TempDir(), other)
	touchMember(t, d)
	if err := os.Link(d.Store(), filepath.Join(other, "link")); !errors.Is(err, syscall.EXDEV) {
		t.Skipf("needs a second file system: %v", err)
	}
	folder, err := d.MoveAside(time.Unix(0, 0))
	if err = errors.Join(err, os.Remove(filepath.Join(other, "notes"))); err != nil {
		t.Fatal(err)
	}
	wantNames(t, d.Snap())
	wantNames(t, filepath.Join(other, filepath.Base(folder)), "0.tmp", disk.FirstSegment)
	if err := d.log(zap.NewNop()).Create(disk.Identity{MemberID: 1, ClusterID: 1}, nil); err != nil || len(d.MovedAside()) != 2 {
		t.Errorf("a new log beside %v: %v", d.MovedAside(), err)
	}
}

func TestDirectoryInUseIsNotMoved(t *testing.T) {
	d := New(t.TempDir(), "")
	touchMember(t, d)
	lock, err := disk.LockDir(d.Data)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lock.Release() }()
	if _, err := d.MoveAside(time.Unix(0, 0)); !errors.Is(err, disk.ErrHeld) || len(d.MovedAside()) > 0 {
		t.Errorf("got %v, %v", err, d.MovedAside())
	}
}

func TestIsDamage(t *testing.T) {
	for want, all := range map[bool][]error{
		true: {sqldb.ErrCorrupt, &disk.CorruptError{}, &disk.GapError{}, &raftlog.StateAheadError{}, &raftlog.LogLostError{}},
		false: {
			syscall.ENOSPC, fs.ErrPermission, disk.ErrHeld, sqldb.ErrNewerSchema, sqldb.ErrForeignFile,
			&disk.IdentityError{}, &raftlog.ForkError{}, &raftlog.RivalError{},
		},
	} {
		for _, err := range all {
			if IsDamage(fmt.Errorf("start: %w", err)) != want {
				t.Errorf("%v: want %v", err, want)
			}
		}
	}
}
