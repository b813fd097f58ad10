// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// backendWith returns the path of an etcd's file that has one row.
func backendWith(t *testing.T, bucket string, key, value []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, goodBackend(t, map[string][2][]byte{bucket: {key, value}}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// bbolt has no checksums of rows, so only their form can reveal corruption.
func TestImportRejectsMalformedRows(t *testing.T) {
	write := &sqldb.Row{Revision: 2, CreateRevision: 2, Version: 1, Key: []byte("k")}
	garbage := []byte{0xff}
	const namedA = "\x0a\x01a" // a user or a role, in protobuf
	for name, row := range map[string]struct {
		bucket     string
		key, value []byte
	}{
		"a write without a key":       {"key", boltfile.AppendKey(nil, write), boltfile.AppendValue(nil, &sqldb.Row{Revision: 2, Version: 1})},
		"a write of another revision": {"key", boltfile.AppendKey(nil, &sqldb.Row{Revision: 3}), boltfile.AppendValue(nil, write)},
		"a deletion":                  {"key", boltfile.AppendKey(nil, &sqldb.Row{Revision: 2, Tombstone: true}), garbage},
		"the applied index":           {"meta", []byte("consistent_index"), garbage},
		"raft's configuration":        {"meta", []byte("confState"), garbage},
		"a lease":                     {"lease", []byte("1"), garbage},
		"an alarm":                    {"alarm", garbage, nil},
		"the id of a member":          {"members", garbage, []byte("{}")},
		"the end of a user":           {"authUsers", []byte("a"), []byte(namedA + "\xff")},
		"the end of a role":           {"authRoles", []byte("a"), []byte(namedA + "\xff")},
		"a role under another name":   {"authRoles", []byte("b"), []byte(namedA)},
	} {
		if _, err := importTo(t, backendWith(t, row.bucket, row.key, row.value)); !errors.Is(err, boltfile.ErrDamaged) {
			t.Errorf("%s: got %v, want %v", name, err, boltfile.ErrDamaged)
		}
	}
}

// The value of a deletion does not contain its revision, so two deletions of one key differ only in their place.
func TestHoldsOnlyTheSameRow(t *testing.T) {
	stored := &sqldb.Row{Revision: 5, Key: []byte("k"), Tombstone: true}
	path := backendWith(t, "key", boltfile.AppendKey(nil, stored), boltfile.AppendValue(nil, stored))
	for name, row := range map[string]*sqldb.Row{
		"the same row":        stored,
		"an earlier revision": {Revision: 4, Key: []byte("k"), Tombstone: true},
		"another key":         {Revision: 5, Key: []byte("other"), Tombstone: true},
	} {
		if holds, err := boltfile.Holds(path, row); err != nil || holds != (row == stored) {
			t.Errorf("%s: got %t, %v", name, holds, err)
		}
	}
}
