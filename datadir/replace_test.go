// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"keelson.io/keelson/raftlog/disk"
)

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantOldMember(t *testing.T, d Dir) {
	t.Helper()
	for _, path := range []string{d.Store(), filepath.Join(d.WAL, disk.FirstSegment)} {
		if text, err := os.ReadFile(path); string(text) != "x" {
			t.Errorf("%s has %.20q: %v", path, text, err)
		}
	}
}

func inBothLayouts(t *testing.T, test func(*testing.T, Dir)) {
	t.Run("WAL inside", func(t *testing.T) { test(t, New(t.TempDir(), "")) })
	t.Run("WAL elsewhere", func(t *testing.T) { test(t, New(t.TempDir(), t.TempDir())) })
}

func TestKeepMakesRoomAndPutBackDeletesNothing(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, d Dir) {
		touchMember(t, d)
		succeed(t, os.Mkdir(filepath.Join(d.Data, "backups"), 0o700))
		id := disk.Identity{ClusterID: 1, MemberID: 2}
		if err := d.CreateJoining(id); !errors.Is(err, ErrNotEmpty) {
			t.Fatalf("a member is made beside another one: %v", err)
		}
		succeed(t, d.Keep("before-a"))
		succeed(t, d.CreateJoining(id))
		succeed(t, d.Keep("before-a")) // it must not take the new member
		wantOldMember(t, d.Kept("before-a"))
		for range 2 {
			succeed(t, d.PutBack("before-a", "before-b"))
			wantOldMember(t, d)
		}
		if got, _, err := disk.ReadIdentity(d.Kept("before-b").WAL); got != id {
			t.Errorf("the unused member is %v: %v", got, err)
		}
		wantNames(t, d.Data, "backups", "before-b", "member")
	})
}

// TestPutBackAfterAKilledKeep begins with what Keep has left after each of its renames.
func TestPutBackAfterAKilledKeep(t *testing.T) {
	for done := range 4 {
		inBothLayouts(t, func(t *testing.T, d Dir) {
			touchMember(t, d)
			folder := d.Kept("before-a").Data + moving
			steps := []func() error{
				func() error { return os.Mkdir(folder, 0o700) },
				func() error { return os.Rename(d.member(), filepath.Join(folder, "member")) },
				func() error {
					if !d.hasOwnWAL() {
						return nil
					}
					return moveFile(d.WAL, d.Kept("before-a").WAL, disk.FirstSegment)
				},
			}
			for _, step := range steps[:done] {
				succeed(t, step())
			}
			succeed(t, d.PutBack("before-a", "before-b"))
			wantOldMember(t, d)
			wantNames(t, d.Data, "member")
		})
	}
}

func TestKeepRefusesAMemberThatRuns(t *testing.T) {
	d := New(t.TempDir(), "")
	touchMember(t, d)
	lock, err := disk.LockDir(d.Data)
	succeed(t, err)
	if err := d.Keep("before-a"); !errors.Is(err, disk.ErrHeld) {
		t.Errorf("got %v", err)
	}
	succeed(t, lock.Release())
	wantOldMember(t, d)
}
