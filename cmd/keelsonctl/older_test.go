// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/sqlstore/archive"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// TestOlderStore uses a data directory and a snapshot with version 2 of the schema. The directory must stay usable for
// the release that wrote it.
func TestOlderStore(t *testing.T) {
	member := harness.Start(t, harness.Keelson, harness.Options{})
	if _, err := member.Client(t).Put(t.Context(), "/registry/configmaps/a/b", "value"); err != nil {
		t.Fatal(err)
	}
	member.Stop()
	path := datadir.New(member.DataDir(), "").Store()
	db, err := sql.Open("sqlite", path)
	if err == nil {
		_, err = db.ExecContext(t.Context(), `DROP VIEW objects; DROP VIEW leases; DROP VIEW changes; DROP VIEW live;
			ALTER TABLE history DROP COLUMN time; CREATE VIEW live AS SELECT 1; CREATE VIEW changes AS SELECT 1;
			DELETE FROM setting WHERE name = 'content_sum'; PRAGMA user_version = 2`)
	}
	if err == nil {
		err = db.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	place, err := archive.Location{Dir: t.TempDir()}.Open(clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := archive.Save(t.Context(), place, path, archive.Origin{})
	if err != nil {
		t.Fatal(err)
	}
	for args, code := range map[string]int{
		"history secret/b -n a --data-dir=": 1, "migrate plan --from=": 0,
		"migrate verify --to=" + member.DataDir() + " --from=": 0, "migrate run --to=etcd:" + t.TempDir() + " --from=": 0,
	} {
		if got, out, errs := run(t, strings.Fields(args+member.DataDir())...); got != code || strings.Contains(errs, "release") {
			t.Errorf("%s: exit code %d\n%s%s", args, got, out, errs)
		}
	}
	if code, out, errs := run(t, "migrate", "undo", "--from", member.DataDir()); code == 0 || !strings.Contains(errs, "use the keelsonctl of that release") {
		t.Errorf("undo: exit code %d\n%s%s", code, out, errs)
	}
	if older, err := sqldb.IsOlder(path); !older || err != nil {
		t.Errorf("the store was upgraded (%v)", err)
	}
	code, out, errs := run(t, "sql", "SELECT name, time FROM objects", "--snapshot", place.String()+"/"+snapshot.Name)
	if code != 0 || !strings.HasSuffix(out, "\nb      <none>\n") {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
}
