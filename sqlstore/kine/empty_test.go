// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kine

import (
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/sqlstore/sqldb"
)

// TestEmptyValues wants the column "deleted" alone to make a deletion, whether the value is empty or NULL.
func TestEmptyValues(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.ExecContext(t.Context(), `CREATE TABLE kine (id INTEGER PRIMARY KEY AUTOINCREMENT, name INTEGER, created INTEGER,
			deleted INTEGER, create_revision INTEGER, prev_revision INTEGER, lease INTEGER, value BLOB, old_value BLOB);
		INSERT INTO kine (id, name, created, deleted, value) VALUES
			(2, '/a', 1, 0, x''), (3, '/b', 1, 0, NULL), (4, '/a', 0, 1, x''), (5, '/b', 0, 1, NULL)`)
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	o := sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()}
	if err := Import(t.Context(), path, o); err != nil {
		t.Fatal(err)
	}
	var got string
	err = sqldb.ScanFile(t.Context(), o.Path, func(r sqldb.Row) error {
		got += fmt.Sprintf("%s %q %v, ", r.Key, r.Value, r.Tombstone)
		return nil
	})
	if want := `/a "" false, /b "" false, /a "" true, /b "" true, `; err != nil || got != want {
		t.Errorf("%s%v; want %s", got, err, want)
	}
}
