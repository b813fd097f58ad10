// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"os"
	"testing"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// TestConnectionsStayOpen counts how often this process has the database open. A further opening would fail when the
// process has too many open files.
func TestConnectionsStayOpen(t *testing.T) {
	db := open(t, testOptions(t))
	before := opened(t, db.opts.Path)
	must(t, db.Write(batchOf(1, 10)))
	for range 2 {
		_, err := db.Persist(t.Context())
		must(t, err)
		must(t, db.readers.with(context.Background(), func(*sqlite.Conn) error { return nil }))
	}
	if after := opened(t, db.opts.Path); after != before {
		t.Errorf("the database is open %d times after checkpoints and reads, and was %d times before", after, before)
	}
}

func opened(t *testing.T, path string) (n int) {
	t.Helper()
	const own = "/proc/self/fd/"
	files, err := os.ReadDir(own)
	must(t, err)
	for _, f := range files {
		if name, err := os.Readlink(own + f.Name()); err == nil && name == path {
			n++
		}
	}
	return n
}
