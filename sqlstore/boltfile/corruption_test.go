// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/sqldb"
)

// TestChangedByTheDisk changes one byte in each kind of row. A backend file has no sum of its rows, so its reader must
// get an error before it has all bytes, and no file may be saved.
func TestChangedByTheDisk(t *testing.T) {
	const (
		ofRow = "does not match its checksum"
		ofAll = "The checksum of its rows is"
	)
	for text, cause := range map[string]string{
		"the-key": ofRow, "the-value": ofRow, "the-overflow": ofRow, "the-member": ofAll, "the-user": ofAll, "the-role": ofAll,
	} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			db := open(t, corruptDatabase(t, text))
			copied := func() *sqldb.Copy {
				cp, err := db.Copy(t.Context()) // the database closes it
				if err != nil {
					t.Fatal(err)
				}
				return cp
			}
			cp := copied()
			f, err := boltfile.Open(t.Context(), cp)
			if err != nil {
				t.Fatal(err)
			}
			n, err := io.Copy(io.Discard, f)
			if !errors.Is(err, sqldb.ErrCorrupt) || !strings.Contains(err.Error(), cause) || n >= f.Size {
				t.Errorf("%d of %d bytes were read: %v", n, f.Size, err)
			}
			if err := cp.Close(); err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			if err := boltfile.Save(t.Context(), copied(), filepath.Join(dir, "db")); !errors.Is(err, sqldb.ErrCorrupt) {
				t.Errorf("Save: %v", err)
			}
			wantEmpty(t, dir)
		})
	}
}

// corruptDatabase returns the path of a database in which the last byte of a text has changed.
func corruptDatabase(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keelson.db")
	err := sqldb.Build(t.Context(), sqldb.Options{Path: path, Clock: clockwork.NewRealClock()}, func(b *sqldb.Builder) error {
		b.Batch.AppliedIndex = 3
		b.Batch.AppliedTerm = 1
		b.Batch.Members = []sqldb.MemberChange{{Member: sqldb.Member{ID: 1, JSON: []byte(`{"id":1,"name":"the-member"}`)}}}
		b.Batch.Users = []sqldb.UserChange{{User: sqldb.User{Name: "the-user"}}}
		b.Batch.Roles = []sqldb.RoleChange{{Role: sqldb.Role{Name: "the-role"}}}
		large := append(bytes.Repeat([]byte("x"), 100_000), "the-overflow"...)
		return errors.Join(
			b.Add(sqldb.Row{Revision: 2, Key: []byte("the-key"), Value: []byte("the-value"), CreateRevision: 2, Version: 1}),
			b.Add(sqldb.Row{Revision: 3, Key: []byte("large"), Value: large, CreateRevision: 3, Version: 1}))
	})
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil || !bytes.Contains(data, []byte(text)) {
		t.Fatalf("the file lacks %s: %v", text, err)
	}
	if err := os.WriteFile(path, bytes.ReplaceAll(data, []byte(text), []byte(text[:len(text)-1]+"_")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
