// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	_ "modernc.org/sqlite" // for editOwnStore

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/test/harness"
)

// object returns the request that writes an object of a kind.
func object(kind, name string) *pb.PutRequest {
	return &pb.PutRequest{
		Key:   fmt.Appendf(nil, "/registry/%ss/default/%s", strings.ToLower(kind), name),
		Value: fmt.Appendf(nil, `{"apiVersion": "v1", "kind": %q, "metadata": {"name": %q, "namespace": "default"}}`, kind, name),
	}
}

func write(t *testing.T, s *harness.Server, r *pb.PutRequest) {
	t.Helper()
	if _, err := s.Client(t).Put(t.Context(), string(r.Key), string(r.Value)); err != nil {
		t.Fatal(err)
	}
}

// marksOf returns the content of each file below a directory, and its mode, time and owner.
func marksOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	marks := filesOf(t, dir)
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			marks[path] += fmt.Sprint(" ", info.Mode(), info.ModTime(), info.Sys().(*syscall.Stat_t).Uid)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return marks
}

// editOwnStore changes keelson's store, and leaves the change in the -wal file.
func editOwnStore(t *testing.T, d datadir.Dir, script string) {
	t.Helper()
	db, err := sql.Open("sqlite", d.Store())
	if err == nil {
		_, err = db.ExecContext(t.Context(), "DELETE FROM setting WHERE name = 'content_sum'; "+script)
	}
	if err != nil {
		t.Fatal(err)
	}
	crashed := t.TempDir()
	copyOver(t, d.Snap(), crashed)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	copyOver(t, crashed, d.Snap())
}

// startWithObjects returns a server at revision 4, and its data directory.
func startWithObjects(t *testing.T, kind harness.Kind) (*harness.Server, datadir.Dir) {
	t.Helper()
	s := harness.Start(t, kind, harness.Options{})
	secret := object("Secret", "gone")
	write(t, s, object("Pod", "stays"))
	write(t, s, secret)
	if _, err := s.Client(t).Delete(t.Context(), string(secret.Key)); err != nil {
		t.Fatal(err)
	}
	return s, datadir.New(s.DataDir(), "")
}

// TestReadersOnlyRead runs each command that reads a member on the directories that would tempt it to write. Each must
// know the newest write, change nothing, and leave no copy.
func TestReadersOnlyRead(t *testing.T) {
	t.Parallel()
	newest := object("ConfigMap", "newest")
	stopped := func(kind harness.Kind) func(*testing.T) datadir.Dir {
		return func(t *testing.T) datadir.Dir {
			s, d := startWithObjects(t, kind)
			s.Stop()
			appendEntry(t, d, &pb.InternalRaftRequest{Put: newest}, nil)
			return d
		}
	}
	recorded := func(commit string) func(*testing.T) datadir.Dir {
		return func(t *testing.T) datadir.Dir {
			d := datadir.New(filepath.Join(harness.Recording(t, commit), "stopped"), "")
			appendEntry(t, d, &pb.InternalRaftRequest{Put: newest}, nil)
			return d
		}
	}
	for name, test := range map[string]struct {
		prepare  func(*testing.T) datadir.Dir
		revision int // of the newest write
		readOnly bool
		ofEtcd   bool
		noSum    bool
	}{
		"killed": {revision: 5, readOnly: true, prepare: func(t *testing.T) datadir.Dir {
			s, d := startWithObjects(t, harness.Keelson)
			s.Stop() // or the store might be empty, which no etcd can take
			s.Restart()
			write(t, s, newest)
			s.Kill()
			return d
		}},
		"during a compaction": {revision: 5, prepare: func(t *testing.T) datadir.Dir {
			d := stopped(harness.Keelson)(t)
			editOwnStore(t, d, "REPLACE INTO setting VALUES ('"+sqldb.SettingCompactScheduled+"', 4)")
			return d
		}},
		"of schema 2": {revision: 147, prepare: recorded(schema2Release), noSum: true},
		"of schema 3": {revision: 147, prepare: recorded(schema3Release)},
		"of an etcd":  {revision: 5, prepare: stopped(harness.Etcd), ofEtcd: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := test.prepare(t)
			if os.Geteuid() == 0 { // a command must not give root's files to this user
				if err := os.Chown(filepath.Dir(d.Snap()), 65534, 65534); err != nil {
					t.Fatal(err)
				}
			}
			temp, out := t.TempDir(), t.TempDir()
			copied := out + "/copy"
			commands := [][2]string{
				{"get configmaps --data-dir=" + d.Data, "newest"},
				{"history configmap/newest --data-dir=" + d.Data, fmt.Sprintf("%d ", test.revision)},
				{"sql SELECT(name)FROM(objects) --data-dir=" + d.Data, "newest"},
				{"changes --data-dir=" + d.Data, "newest"},
				{"migrate plan --from=" + d.Data, "entries to replay"},
			}
			if !test.ofEtcd {
				link := out + "/link.db"
				if err := os.Symlink(d.Store(), link); err != nil {
					t.Fatal(err)
				}
				copied = "etcd:" + copied
				verified := "complete and intact"
				if test.noSum {
					verified = "all rows can be read, but there is no hash"
				}
				commands = append(commands, [][2]string{
					{"snapshot verify " + d.Store(), verified},
					{"snapshot diff " + d.Store() + " " + link, "no differences"},
					{"get configmaps --snapshot=" + link, "newest"},
					{"snapshot restore " + link + " --data-dir=" + out + "/restored --above=" + d.Data, "restored"},
					{"get configmaps --data-dir=" + out + "/restored", "newest"},
				}...)
			}
			commands = append(commands, [][2]string{
				{"migrate run --etcd-version=3.7 --from=" + d.Data + " --to=" + copied, "can start"},
				{"migrate verify --from=" + d.Data + " --to=" + copied, fmt.Sprintf("  %d  ", test.revision)},
			}...)
			before := marksOf(t, d.Data)
			for _, c := range commands {
				args := append(strings.Fields(c[0]), "--temp-dir="+temp)
				run := try
				if test.readOnly && os.Geteuid() == 0 {
					run = func(t *testing.T, args ...string) (string, int) { return runMounted(t, d.Data, "ro", args...) }
				}
				if got, code := run(t, args...); code != 0 || !strings.Contains(got, c[1]) || strings.Contains(got, "newest writes") {
					t.Errorf("%s: exit code %d, want %q\n%s", c[0], code, c[1], got)
				}
				if left, err := os.ReadDir(temp); len(left) > 0 || err != nil {
					t.Fatalf("%s leaves %v (%v)", c[0], left, err)
				}
			}
			if diff := cmp.Diff(before, marksOf(t, d.Data)); diff != "" {
				t.Errorf("files have changed: (-before +after)\n%s", diff)
			}
		})
	}
}

// TestReaderAppliesAsMember has entries in the log that the member would refuse, or that may never be committed.
func TestReaderAppliesAsMember(t *testing.T) {
	t.Parallel()
	t.Run("without permission", func(t *testing.T) {
		t.Parallel()
		s := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--bcrypt-cost=4"}})
		c := s.Client(t)
		d := datadir.New(s.DataDir(), "")
		_, added := c.UserAdd(t.Context(), "root", "secret")
		_, granted := c.UserGrantRole(t.Context(), "root", "root")
		_, enabled := c.AuthEnable(t.Context())
		if err := errors.Join(added, granted, enabled); err != nil {
			t.Fatal(err)
		}
		s.Stop()
		for _, user := range []string{"root", "stranger"} {
			header := &pb.RequestHeader{Username: user, AuthRevision: 100}
			appendEntry(t, d, &pb.InternalRaftRequest{Header: header, Put: object("ConfigMap", "by-"+user)}, nil)
		}
		if out, _ := try(t, "get", "configmaps", "--data-dir", d.Data); !strings.Contains(out, "by-root") || strings.Contains(out, "by-stranger") {
			t.Error(out)
		}
	})
	t.Run("without a quorum", func(t *testing.T) {
		t.Parallel()
		members := harness.StartMembers(t, harness.Keelson, 2, harness.Options{}, nil)
		s := members[0]
		d := datadir.New(members[0].DataDir(), "")
		write(t, s, object("ConfigMap", "agreed"))
		s.Stop()
		members[1].Kill()
		appendEntry(t, d, &pb.InternalRaftRequest{Put: object("ConfigMap", "proposed")}, nil)
		if err := os.Remove(d.Store()); err != nil { // the log has everything, also the changes of the members
			t.Fatal(err)
		}
		emptyStore(t, d)
		out, _ := try(t, "get", "configmaps", "--data-dir", d.Data)
		if !strings.Contains(out, "agreed") || strings.Contains(out, "proposed") || !strings.Contains(out, "are skipped") {
			t.Error(out)
		}
	})
}

// TestKilledReader kills a command while it has a copy of a store. The next command removes the copy, but not that of a
// command that still runs.
func TestKilledReader(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{})
	write(t, s, object("Secret", "s"))
	s.Kill()
	temp := t.TempDir()
	query := func(sql string) []string { return []string{"sql", sql, "--data-dir", s.DataDir(), "--temp-dir", temp} }
	endless := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl),
		query("WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n")...)
	out, err := endless.StdoutPipe()
	if err == nil {
		err = endless.Start()
	}
	if err == nil {
		_, err = out.Read(make([]byte, 1))
	}
	if err != nil {
		t.Fatal(err)
	}
	wantCopies := func(n int) {
		t.Helper()
		keelsonctl(t.Context(), t, query("SELECT 1")...)
		if left, err := os.ReadDir(temp); len(left) != n || err != nil {
			t.Errorf("%v are left, want %d (%v)", left, n, err)
		}
	}
	wantCopies(1)
	if err := endless.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = endless.Wait() // it was killed, which is an error
	wantCopies(0)
}

// emptyStore gives a member the store that it has when it is killed before its first commit.
func emptyStore(t *testing.T, d datadir.Dir) {
	t.Helper()
	db, err := sqldb.Open(t.Context(), sqldb.Options{Path: d.Store(), Clock: clockwork.NewRealClock()})
	if err == nil {
		err = db.Abandon()
	}
	if err != nil {
		t.Fatal(err)
	}
}
