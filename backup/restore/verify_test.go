// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

// The store is verified once, at the end. That finds a value which the disk has changed after the download, also if
// the replay has replaced and compacted it since.
func TestCorruptBaseEndsRestore(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), 1)
	value := []byte("the value in which a bit flips")
	c.propose(wire.KindPut, &pb.PutRequest{Key: []byte("flips"), Value: value})
	c.ship()
	c.snapshot()
	base := c.at.Index
	c.propose(wire.KindPut, &pb.PutRequest{Key: []byte("flips")})
	c.compact(0)
	c.ship()
	for until := base; until <= c.at.Index; until++ {
		b := Builder{Plan: planOf(t, c.place, until)}
		b.Write = func(ctx context.Context, m *archive.Manifest, path string) error {
			c.check(WriteSnapshot(ctx, c.place, m, "", path))
			file := must(os.ReadFile(path))
			file[bytes.Index(file, value)] ^= 1
			return os.WriteFile(path, file, 0o600)
		}
		if _, err := b.prepare(t.Context(), filepath.Join(t.TempDir(), "db")); !errors.Is(err, sqldb.ErrCorrupt) {
			t.Errorf("a restore up to entry %d ends with %v", until, err)
		}
	}
}
