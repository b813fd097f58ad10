// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// makeUnreadable replaces a file by a link to itself, which not even root can read.
func (c *cluster) makeUnreadable(path string) {
	c.check(errors.Join(os.Remove(path), os.Symlink(path, path)))
}

// TestUnreadableBase checks that the WAL archive is shortened only up to a snapshot that was read.
func TestUnreadableBase(t *testing.T) {
	c := newCluster(t)
	c.run(12)
	base := c.contents().Snapshots[4] // it is as old as the retention
	c.makeUnreadable(filepath.Join(filepath.Dir(c.dir), base.Name+".db.zst"))
	c.snapshot()
	done := c.tidy(Retention(8 * time.Hour))
	if oldest := c.oldestMoment(); oldest != base.RaftIndex-1 || !strings.Contains(fmt.Sprint(done.Left), base.Name) {
		t.Errorf("the archive begins after entry %d, want %d. The warnings are %q", oldest, base.RaftIndex-1, done.Left)
	}
}

// TestUnreadablePart checks that the files around one that can't be read are merged, and that it stays.
func TestUnreadablePart(t *testing.T) {
	c := newCluster(t)
	c.snapshot()
	var parts Files
	for range 7 {
		parts = append(parts, c.ship(time.Second))
	}
	c.ship(time.Hour)
	unreadable := parts[3].Name()
	c.makeUnreadable(filepath.Join(c.dir, unreadable))
	k := c.keeper(DefaultRetention)
	_, err := k.Tidy(t.Context()) // finds the file
	c.check(err)
	done, err := k.Tidy(t.Context())
	c.check(err)
	stays := slices.ContainsFunc(c.contents().Files, func(f File) bool { return f.Name() == unreadable })
	if len(done.Merged) != 2 || !stays || !strings.Contains(fmt.Sprint(done.Left), unreadable) {
		t.Errorf("%d files were made, and the place has %v. The warnings are %q", len(done.Merged), c.contents().Files, done.Left)
	}
}
