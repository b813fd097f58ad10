// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/test/harness"
)

// largeValue is more than the default of --max-request-bytes, and less than kine's limit.
var largeValue = strings.Repeat("x", 1_800_000)

// killedKine returns the file of a kine that was killed. Its newest write, of a large value, is in the -wal file.
func killedKine(t *testing.T, key string) string {
	t.Helper()
	running, killed := t.TempDir(), t.TempDir()
	db, err := sql.Open("sqlite", filepath.Join(running, "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	_, created := db.ExecContext(t.Context(), `PRAGMA journal_mode = WAL;
		CREATE TABLE kine (id INTEGER PRIMARY KEY, name, created, deleted, create_revision, prev_revision, lease, value, old_value);
		INSERT INTO kine VALUES (1, 'compact_rev_key', 1, 0, 0, 0, 0, x'', NULL), (2, 'old', 1, 0, 0, 0, 0, x'00', NULL);
		PRAGMA wal_checkpoint(TRUNCATE)`)
	_, written := db.ExecContext(t.Context(), "INSERT INTO kine VALUES (3, ?, 1, 0, 0, 0, 0, ?, NULL)", key, []byte(largeValue))
	copyOver(t, running, killed)
	if err := errors.Join(created, written, db.Close()); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(killed, "state.db")
}

// TestLargeObject migrates an object that the default limit would not let anybody write again. Plan and run must refuse
// that, as they refuse a quota that is too low, and the flag that they name must do.
func TestLargeObject(t *testing.T) {
	t.Parallel()
	const key = "/registry/configmaps/default/large"
	etcd := func(t *testing.T) *harness.Server {
		s := harness.Start(t, harness.Etcd, harness.Options{Args: []string{"--max-request-bytes=4000000"}})
		if _, err := s.Client(t).Put(t.Context(), key, largeValue); err != nil {
			t.Fatal(err)
		}
		return s
	}
	for name, source := range map[string]func(t *testing.T) []string{
		"kine":           func(t *testing.T) []string { return []string{"--from=kine:" + killedKine(t, key)} },
		"a running etcd": func(t *testing.T) []string { return []string{"--from=" + etcd(t).URL(), "--idle=1ms"} },
		"a directory": func(t *testing.T) []string {
			s := etcd(t)
			s.Stop()
			return []string{"--from=" + s.DataDir()}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			to := t.TempDir()
			args := append(source(t), "--to="+to)
			wantHigherLimit(t, args, to, "--quota-backend-bytes=2147483648", "--max-request-bytes=4000000", "--quota-backend-bytes=1000000")
			const flag = "--max-request-bytes=3145728"
			wantHigherLimit(t, args, to, flag)
			out := keelsonctl(t.Context(), t, slices.Concat([]string{"migrate", "run", flag, "--quota-backend-bytes=5000000"}, args)...)
			if !strings.Contains(out, flag) || strings.Contains(out, "can start") {
				t.Fatalf("run:\n%s", out)
			}
			s := harness.Start(t, harness.Keelson, harness.Options{DataDir: to, Args: []string{flag}})
			if _, err := s.Client(t).Put(t.Context(), key, largeValue); err != nil {
				t.Errorf("with %s: %v", flag, err)
			}
		})
	}
}

// wantHigherLimit expects that plan and run name a flag, and leave the target empty.
func wantHigherLimit(t *testing.T, args []string, to, want string, flags ...string) {
	t.Helper()
	for _, command := range []string{"plan", "run"} {
		out, code := try(t, slices.Concat([]string{"migrate", command}, args, flags)...)
		if code != 1 || !strings.Contains(out, "Set "+want) {
			t.Fatalf("%s %v: exit code %d\n%s", command, flags, code, out)
		}
	}
	if files, err := os.ReadDir(to); len(files) > 0 || err != nil {
		t.Fatalf("the target has %v, %v", files, err)
	}
}

// TestLimitsFromSettings imports into a member whose settings tell its limits.
func TestLimitsFromSettings(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	file := filepath.Join(t.TempDir(), "keelson")
	args := []string{"--from=kine:" + killedKine(t, "large"), "--to=" + to, "--settings=" + file}
	harness.WriteFile(t, file, []byte("ETCD_MAX_REQUEST_BYTES=3145728\nETCD_QUOTA_BACKEND_BYTES=1000000\n"))
	wantHigherLimit(t, args, to, "--quota-backend-bytes=2147483648 in the settings of all members, such as "+file)
	harness.WriteFile(t, file, []byte("ETCD_MAX_REQUEST_BYTES=3145728\nETCD_QUOTA_BACKEND_BYTES=-1\n"))
	keelsonctl(t.Context(), t, append([]string{"migrate", "run"}, args...)...)
}

// TestKineBehindLink names kine's file by a link, beside which there is no -wal file.
func TestKineBehindLink(t *testing.T) {
	t.Parallel()
	file := killedKine(t, "new")
	link := filepath.Join(t.TempDir(), "state.db")
	to := t.TempDir()
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	before := marksOf(t, filepath.Dir(file))
	where := []string{"--from=kine:" + link, "--to=" + to}
	const limit = "--max-request-bytes=3145728"
	var plan struct {
		From struct{ Revision, StoreBytes int }
	}
	out, err := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), append([]string{"migrate", "plan", "-o=json", limit}, where...)...).Output()
	if err := errors.Join(err, json.Unmarshal(out, &plan)); err != nil || plan.From.Revision != 3 || plan.From.StoreBytes < len(largeValue) {
		t.Errorf("the plan lacks the -wal file: %v\n%s", err, out)
	}
	keelsonctl(t.Context(), t, append([]string{"migrate", "run", limit}, where...)...)
	verify := append([]string{"migrate", "verify"}, where...)
	keelsonctl(t.Context(), t, verify...)
	if diff := cmp.Diff(before, marksOf(t, filepath.Dir(file))); diff != "" {
		t.Errorf("kine's files have changed: (-before +after)\n%s", diff)
	}
	for _, change := range []struct{ sql, want string }{
		{"UPDATE kine SET value = x'01' WHERE id = 2", "HASH"},
		{"UPDATE kine SET value = x'00' WHERE id = 2; INSERT INTO kine VALUES (4, 'later', 1, 0, 0, 0, 0, x'00', NULL)", "copy it again"},
	} {
		db, err := sql.Open("sqlite", file)
		if err != nil {
			t.Fatal(err)
		}
		_, err = db.ExecContext(t.Context(), change.sql)
		if err := errors.Join(err, db.Close()); err != nil {
			t.Fatal(err)
		}
		if out, code := try(t, verify...); code != 1 || !strings.Contains(out, change.want) {
			t.Errorf("%s: exit code %d\n%s", change.sql, code, out)
		}
	}
	for _, command := range []string{"undo", "finish"} {
		if out, code := try(t, "migrate", command, where[0]); code == 0 || !strings.Contains(out, "takes the data directory of a member") {
			t.Errorf("%s: exit code %d\n%s", command, code, out)
		}
	}
}

// undoPlan has some fields of what 'migrate undo --dry-run' prints.
type undoPlan struct {
	From struct {
		StoreBytes int64
		Limits     struct{ QuotaBackendBytes int64 }
	}
	NeededBytes int64
}

func planUndo(t *testing.T, dir string) (plan undoPlan) {
	t.Helper()
	// The command also fails if this machine lacks the space, but prints the plan first.
	args := []string{"migrate", "undo", "--from=" + dir, "--etcd-version=3.7", "--dry-run", "-o=json"}
	out, failed := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), args...).Output()
	if err := json.Unmarshal(out, &plan); err != nil {
		t.Fatalf("%v\n%s", errors.Join(failed, err), out)
	}
	return plan
}

// TestUndoOfSharedValues plans a rollback for a store whose file is much smaller than its values. The space must
// suffice for etcd's file.
func TestUndoOfSharedValues(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.PutSimilar(t, 300, 10_000)
	s.Stop()
	plan := planUndo(t, s.DataDir())
	keelsonctl(t.Context(), t, "migrate", "undo", "--from="+s.DataDir(), "--etcd-version=3.7")
	file, err := os.Stat(datadir.New(s.DataDir(), "").Backend())
	if err != nil {
		t.Fatal(err)
	}
	if asked := plan.NeededBytes - boltfile.SpareBytes; asked < file.Size() || asked > 2*file.Size() || plan.From.StoreBytes > file.Size()/3 {
		t.Errorf("etcd's file has %d bytes, and the plan was %+v", file.Size(), plan)
	}
}

// TestQuotaOfSharedValues plans a rollback for a small file whose values exceed the default quota. SQL repeats a row,
// because that many puts would take minutes.
func TestQuotaOfSharedValues(t *testing.T) {
	t.Parallel()
	const rows = 22_000
	const size = 100_000
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.PutSimilar(t, 2, size)
	s.Stop()
	editOwnStore(t, datadir.New(s.DataDir(), ""), fmt.Sprintf(`WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d)
		INSERT INTO stored (seq, revision, sub, key, create_revision, version, lease, value, base, size, checksum, pieces)
		SELECT seq + i, revision, i, CAST(key || i AS BLOB), create_revision, version, lease,
			substr(value, 1, length(value) - 4), base, size, checksum, pieces -- without the checksum of the row
		FROM stored, n WHERE base IS NOT NULL;
		DELETE FROM setting WHERE name = 'content_sum'`, rows))
	plan := planUndo(t, s.DataDir())
	if plan.From.Limits.QuotaBackendBytes < rows*size || plan.NeededBytes < rows*size || plan.From.StoreBytes > rows*size/20 {
		t.Errorf("the plan for values of %d bytes is %+v", rows*size, plan)
	}
	to := t.TempDir()
	args := []string{"--from=" + s.DataDir(), "--to=etcd:" + to, "--etcd-version=3.7"}
	wantHigherLimit(t, args, to, fmt.Sprint("--quota-backend-bytes=", plan.From.Limits.QuotaBackendBytes))
}
