// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// TestCrashDuringCheckpoint has the commands read a store whose first page is already the new one, and names pages that
// only the -wal file has.
func TestCrashDuringCheckpoint(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.Stop()
	ctx, dir := t.Context(), datadir.New(s.DataDir(), "")
	db, err := sqldb.Open(ctx, dir.StoreOptions(clockwork.NewRealClock(), nil))
	if err != nil {
		t.Fatal(err)
	}
	const revision = 2
	row := sqldb.Row{Seq: 1, Revision: revision, CreateRevision: revision, Version: 1, Key: []byte("key"), Value: make([]byte, 1<<20)}
	for _, step := range []func() error{
		func() error { return db.Write(&sqldb.Batch{Rows: []sqldb.Row{row}, Revision: revision}) },
		func() error { return db.Flush(ctx) },
		db.Abandon,
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	files := map[string][]byte{dir.Store(): nil, dir.Store() + "-wal": nil}
	for path := range files {
		if files[path], err = os.ReadFile(path); err != nil {
			t.Fatal(err)
		}
	}
	const pageCount = 28 // its offset in the file, see https://www.sqlite.org/fileformat.html
	header := files[dir.Store()][pageCount:]
	binary.BigEndian.PutUint32(header, binary.BigEndian.Uint32(header)+64)

	for _, command := range []string{"restore", "above", "plan", "undo"} {
		for path, content := range files {
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		switch command {
		case "restore":
			restoreBesideDamagedLog(t, s)
			continue
		case "above":
			if seen, errs := revisionIn(t, s.DataDir()); seen != revision {
				t.Errorf("--above finds revision %d: %s", seen, errs)
			}
			continue
		}
		if code, _, errs := run(t, "migrate", command, "--from", s.DataDir(), "--etcd-version=3.7"); code != 0 {
			t.Errorf("%s: exit code %d: %s", command, code, errs)
		}
	}
}

// restoreBesideDamagedLog starts a member with a damaged log, which refuses to run, and restores its store.
func restoreBesideDamagedLog(t *testing.T, s *harness.Server) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(s.DataDir(), "member/wal/*.wal"))
	if err != nil || len(logs) != 1 {
		t.Fatal(logs, err)
	}
	whole, err := os.ReadFile(logs[0])
	if err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, logs[0], make([]byte, len(whole)))
	s.Run()
	<-s.Exited()
	s.Expect(1)
	harness.WriteFile(t, logs[0], whole)
	store, restored := datadir.New(s.DataDir(), "").Store(), filepath.Join(t.TempDir(), "new")
	code, out, errs := run(t, "snapshot", "restore", store, "--data-dir", restored)
	if code != 0 || !strings.Contains(out, "revision 2 was restored") {
		t.Errorf("restore: exit code %d: %s%s", code, out, errs)
	}
}

// TestAboveBesideEmptyStore names a directory whose store was lost, and in which a server has begun another one. The
// log does not say which revision the lost store had.
func TestAboveBesideEmptyStore(t *testing.T) {
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.Stop()
	restored := datadir.New(filepath.Join(t.TempDir(), "restored"), "")
	if code, _, errs := run(t, "snapshot", "restore", datadir.New(s.DataDir(), "").Store(), "--data-dir", restored.Data, "--above", "100000"); code != 0 {
		t.Fatal(errs)
	}
	if seen, errs := revisionIn(t, restored.Data); seen <= 100000 {
		t.Errorf("the restored store is at revision %d: %s", seen, errs)
	}
	if err := os.Remove(restored.Store()); err != nil {
		t.Fatal(err)
	}
	db, err := sqldb.Open(t.Context(), restored.StoreOptions(clockwork.NewRealClock(), nil))
	if err == nil {
		err = errors.Join(db.Write(&sqldb.Batch{}), db.Close(t.Context()))
	}
	if err != nil {
		t.Fatal(err)
	}
	if seen, errs := revisionIn(t, restored.Data); !strings.Contains(errs, "too old for this write-ahead log") {
		t.Errorf("the empty store is at revision %d: %s", seen, errs)
	}
}

// revisionIn returns the revision that --above finds in a data directory, or what the restore says against it.
func revisionIn(t *testing.T, dir string) (revision int64, errs string) {
	t.Helper()
	empty := harness.Start(t, harness.Keelson, harness.Options{})
	empty.Stop()
	_, out, errs := run(t, "snapshot", "restore", datadir.New(empty.DataDir(), "").Store(), "--above", dir, "--dry-run", "-o", "json")
	var result struct{ Above int64 }
	if err := json.Unmarshal([]byte(out), &result); err != nil {
		return 0, errs
	}
	return result.Above % 1_000_000_000, errs // this is added for a store that is not the snapshot's
}
