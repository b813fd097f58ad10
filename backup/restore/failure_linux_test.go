// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// smallDisk mounts a file system of 2 MiB.
func smallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=2m"); err != nil {
		t.Skipf("can't mount a small file system (it takes root): %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// builderOfLatest returns a Builder for the end of a cluster's WAL archive.
func builderOfLatest(c *cluster) *Builder {
	ctx := c.t.Context()
	backups := must(catalog.Read(ctx, c.place, time.Now()))
	return &Builder{Plan: must(backups.Plan(ctx, catalog.Moment{}, 0))}
}

// TestFullDiskEndsRestore has room for the snapshot, and not for the entries after it.
func TestFullDiskEndsRestore(t *testing.T) {
	t.Parallel()
	path := filepath.Join(smallDisk(t), "db")
	c := newCluster(t, t.TempDir(), 1)
	c.puts(1)
	c.snapshot()
	for i := range 40 {
		value := make([]byte, 100_000)
		must(rand.Read(value))
		c.propose(wire.KindPut, &pb.PutRequest{Key: fmt.Append(nil, i), Value: value})
	}
	c.compact(0) // which the replay must not wait for
	c.ship()
	b := builderOfLatest(c)
	r := must(Open(t.Context(), path, Options{Base: must(b.writeBase(t.Context(), path))}))
	replayErr := b.replay(t.Context(), r, b.Bases[0])
	closeErr := r.Close(t.Context())
	for _, err := range []error{replayErr, closeErr} {
		if !sqldb.IsDiskFull(err) {
			t.Errorf("got %v, want the error of the disk", err)
		}
	}
}

func TestHistoryThatDoesNotOpenEndsRestore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	c.fill()
	path := filepath.Join(t.TempDir(), "db")
	c.check(os.Mkdir(sqlstore.HistoryPath(path), 0o700))
	_, err := builderOfLatest(c).Build(t.Context(), path)
	if !errors.Is(err, syscall.EISDIR) || !strings.HasPrefix(err.Error(), "the object history has failed, and is turned off until this member restarts: ") {
		t.Errorf("got %v, want the error of the history's file", err)
	}
}

// TestUnwritableHistoryEndsReplay lets the goroutine that compacts fail, in the calls that a standby makes.
func TestUnwritableHistoryEndsReplay(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := newCluster(t, t.TempDir(), 1)
	c.fill()
	b := builderOfLatest(c)
	path := filepath.Join(t.TempDir(), "db")
	r := must(Open(ctx, path, Options{Base: must(b.writeBase(ctx, path))}))
	history := must(sql.Open("sqlite", sqlstore.HistoryPath(path)+"?_pragma=busy_timeout(10000)"))
	must(history.ExecContext(ctx, "CREATE TRIGGER refuse BEFORE INSERT ON through BEGIN SELECT RAISE(ABORT, 'refused'); END"))
	c.check(history.Close())

	_ = r.Advance(ctx, b.Catalog.Log, catalog.Moment{}, nil) // it may end before the compaction does
	persistErr := r.Persist(ctx)
	closeErr := r.Close(ctx)
	for _, err := range []error{persistErr, closeErr} {
		text := fmt.Sprint(err)
		if !strings.HasPrefix(text, "cannot write to the object history. The store is not affected: ") || !strings.Contains(text, "refused") {
			t.Errorf("got %v, want the error of the history's file", err)
		}
	}
}
