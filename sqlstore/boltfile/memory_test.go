// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile_test

import (
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/prometheus/procfs"
	"go.etcd.io/bbolt"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// largeBackend writes an etcd's file with n rows of 8 KiB.
func largeBackend(t *testing.T, n int64) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range fuzzBuckets {
			if _, err := tx.CreateBucket([]byte(name)); err != nil {
				return err
			}
		}
		value, random := make([]byte, 8<<10), rand.NewChaCha8([32]byte{})
		for revision := int64(2); revision < n+2; revision++ {
			_, _ = random.Read(value) // never fails
			row := sqldb.Row{Revision: revision, Key: []byte("key"), CreateRevision: 2, Version: revision - 1, Value: value}
			if err := tx.Bucket([]byte("key")).Put(boltfile.AppendKey(nil, &row), boltfile.AppendValue(nil, &row)); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		err = db.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// mappedBytes returns the size of the files' pages that count as memory of this process.
func mappedBytes(t *testing.T) uint64 {
	t.Helper()
	self, err := procfs.Self()
	if err != nil {
		t.Fatal(err)
	}
	status, err := self.NewStatus()
	if err != nil {
		t.Fatal(err)
	}
	return status.RssFile
}

// TestMemoryOfAScan reads a large file. The part of it that is in the memory of the process does not grow with the
// file.
func TestMemoryOfAScan(t *testing.T) {
	const rows, bound = 8000, 24 << 20 // the file has 63 MiB
	path := largeBackend(t, rows)
	before, most, count := mappedBytes(t), uint64(0), 0
	err := boltfile.Scan(t.Context(), path, func(sqldb.Row) error {
		if count++; count%100 == 0 {
			most = max(most, mappedBytes(t))
		}
		return nil
	})
	if err != nil || count != rows {
		t.Fatalf("%d rows, %v", count, err)
	}
	if most > before+bound {
		t.Errorf("the file takes up to %d MiB of memory", (most-before)>>20)
	}
}
