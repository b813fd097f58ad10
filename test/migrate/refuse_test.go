// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestRefusals starts keelson on directories that it can't take over. Each start ends with one line that says what to
// do, and leaves all files as they were.
func TestRefusals(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		version harness.Kind
		args    []string
		env     []string
		use     func(t *testing.T, s *harness.Server) // while the etcd runs
		spoil   func(t *testing.T, d datadir.Dir)     // after its end
		want    string
	}{
		"etcd 3.4": {version: harness.Etcd34, want: "run this member once with etcd 3.5"},
		"a cluster that may have an etcd 3.4": {version: harness.Etcd35, spoil: func(t *testing.T, d datadir.Dir) {
			editStore(t, d, func(tx *bbolt.Tx) error {
				return errors.Join(tx.Bucket([]byte("cluster")).Put([]byte("clusterVersion"), []byte("3.4.0")),
					tx.Bucket([]byte("members")).Put([]byte("7"), []byte(`{"id":7,"peerURLs":["http://127.0.0.1:7"]}`)))
			})
		}, want: "Upgrade all members to etcd 3.5 first"},
		"v2 data": {version: harness.Etcd35, env: []string{"ETCD_ENABLE_V2=true"}, use: func(t *testing.T, s *harness.Server) {
			requestV2(t, s, http.MethodPut)
		}, want: "etcd's v2 API"},
		"v2 data in a snapshot": {version: harness.Etcd35, env: []string{"ETCD_ENABLE_V2=true"}, args: []string{"--snapshot-count=1"}, use: func(t *testing.T, s *harness.Server) {
			requestV2(t, s, http.MethodPut)
			put(t, s, 10, 10)
		}, want: "etcd's v2 API"},
		"a learner that is listed as a voter": {version: harness.Etcd35, use: func(t *testing.T, s *harness.Server) {
			c, urls := s.Client(t), []string{"http://127.0.0.1:1"}
			added, err := c.MemberAddAsLearner(t.Context(), urls)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.MemberUpdate(t.Context(), added.Member.ID, urls); err != nil {
				t.Fatal(err)
			}
		}, want: "Remove that member from the cluster and add it again"},
		"a damaged store": {version: harness.Etcd, spoil: func(t *testing.T, d datadir.Dir) {
			if err := os.Truncate(d.Backend(), 20_000); err != nil {
				t.Fatal(err)
			}
		}, want: "restore this member from a snapshot"},
		"a store older than the log": {version: harness.Etcd, args: []string{"--snapshot-count=10"}, use: func(t *testing.T, s *harness.Server) {
			s.Stop()
			old := datadir.New(s.DataDir(), "").Backend()
			keep := copyFile(t, old, filepath.Join(t.TempDir(), "db"))
			s.Restart()
			put(t, s, 70, 1<<20) // which takes more than one segment
			s.Stop()
			copyFile(t, keep, old)
		}, spoil: dropFirstSegment, want: "put back the store that belongs to this WAL"},
		"a newer store of another member": {version: harness.Etcd, spoil: func(t *testing.T, d datadir.Dir) {
			other := harness.Start(t, harness.Etcd, harness.Options{Name: "m2"})
			put(t, other, 100, 10)
			other.Stop()
			copyFile(t, datadir.New(other.DataDir(), "").Backend(), d.Backend())
		}, want: "put back the store that belongs to this WAL"},
		"an older store of another member": {version: harness.Etcd, spoil: func(t *testing.T, d datadir.Dir) {
			other := harness.Start(t, harness.Etcd, harness.Options{Name: "m2"})
			put(t, other, 1, 10)
			other.Stop()
			copyFile(t, datadir.New(other.DataDir(), "").Backend(), d.Backend())
		}, want: "put back the store that belongs to this WAL"},
		"a log that was left behind": {version: harness.Etcd, use: moveLog, want: "Set --wal-dir"},
		"a log that was left behind after keelson ran": {version: harness.Etcd, use: func(t *testing.T, s *harness.Server) {
			s.Stop()
			s.Become(harness.Keelson).Restart()
			s.Stop()
			s.Become(harness.Etcd).Restart()
			moveLog(t, s)
		}, want: "Set --wal-dir"},
		"the log of an earlier cluster": {version: harness.Etcd, use: func(t *testing.T, s *harness.Server) {
			put(t, s, 100, 10)
			restoreElsewhere(t, s)
		}, want: "Set --wal-dir"},
		"the log of an earlier cluster with other terms": {version: harness.Etcd, use: func(t *testing.T, s *harness.Server) {
			for range 2 {
				s.Stop()
				s.Restart()
			}
			put(t, s, 1, 10)
			restoreElsewhere(t, s)
			put(t, s, 20, 20)
		}, want: "Set --wal-dir"},
		"a migration that was killed": {version: harness.Etcd, spoil: func(t *testing.T, d datadir.Dir) {
			unfinished := filepath.Join(d.Data, "unfinished")
			if err := errors.Join(os.Mkdir(unfinished, 0o700), os.Rename(filepath.Join(d.Data, "member"), filepath.Join(unfinished, "member"))); err != nil {
				t.Fatal(err)
			}
		}, want: "Repeat the command"},
		"a log elsewhere": {version: harness.Etcd, spoil: func(t *testing.T, d datadir.Dir) {
			if err := os.Rename(d.WAL, filepath.Join(t.TempDir(), "wal")); err != nil {
				t.Fatal(err)
			}
		}, want: "Set --wal-dir"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := harness.Start(t, test.version, harness.Options{Name: "m1", Args: test.args, Env: test.env})
			put(t, s, 3, 10)
			if test.use != nil {
				test.use(t, s)
			}
			s.Stop()
			if test.spoil != nil {
				test.spoil(t, datadir.New(s.DataDir(), ""))
			}
			wantRefusal(t, s, test.want)
		})
	}
}

// moveLog gives an etcd another directory for its log. The old log stays where it was.
func moveLog(t *testing.T, s *harness.Server) {
	t.Helper()
	s.Stop()
	moved := filepath.Join(t.TempDir(), "wal")
	if err := os.CopyFS(moved, os.DirFS(datadir.New(s.DataDir(), "").WAL)); err != nil {
		t.Fatal(err)
	}
	s.ReplaceArgs("--wal-dir=" + moved).Restart()
	put(t, s, 1, 20)
	s.ReplaceArgs() // at the next start
}

// restoreElsewhere restores a snapshot of an etcd with a log in another directory. The cluster has the same ids, and
// the old log stays where it was.
func restoreElsewhere(t *testing.T, s *harness.Server) {
	t.Helper()
	snapshot, restored, d := filepath.Join(t.TempDir(), "snapshot.db"), filepath.Join(t.TempDir(), "restored"), datadir.New(s.DataDir(), "")
	moved := filepath.Join(t.TempDir(), "wal")
	save(t.Context(), t, s, snapshot)
	s.Stop()
	out, err := exec.CommandContext(t.Context(), harness.Build(t, harness.Etcdutl), "snapshot", "restore", snapshot, "--data-dir="+restored, "--wal-dir="+moved,
		"--name=m1", "--initial-cluster=m1="+s.PeerURL(), "--initial-advertise-peer-urls="+s.PeerURL()).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := errors.Join(os.RemoveAll(d.Snap()), os.Rename(datadir.New(restored, "").Snap(), d.Snap())); err != nil {
		t.Fatal(err)
	}
	s.ReplaceArgs("--wal-dir=" + moved).Restart()
	put(t, s, 1, 20)
	s.ReplaceArgs() // at the next start
}

// TestOwnLogLeftBehind starts keelson without the --wal-dir that it has had. An old log stands in the usual place.
func TestOwnLogLeftBehind(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Keelson, harness.Options{Name: "m1"})
	put(t, s, 1, 10)
	moveLog(t, s)
	s.Stop()
	s.Run()
	wantEnd(t, s, "set --wal-dir")
	output, err := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), "migrate", "undo", "--from="+s.DataDir()).CombinedOutput()
	if err == nil || !strings.Contains(string(output), "--wal-dir") {
		t.Errorf("migrate undo: %v: %s", err, output)
	}
}

// TestRunningEtcd starts keelson on the directory of an etcd that goes on.
func TestRunningEtcd(t *testing.T) {
	t.Parallel()
	for _, version := range versions {
		etcd := harness.Start(t, version, harness.Options{})
		put(t, etcd, 3, 10)
		s := harness.New(t, harness.Keelson, harness.Options{DataDir: etcd.DataDir()})
		s.Run()
		wantEnd(t, s, "Stop the etcd that is running")
		put(t, etcd, 3, 10)
	}
}

// TestFullDisk takes a directory over on a disk that has no room for a second store.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	etcd := harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
	put(t, etcd, 40, 1<<20)
	etcd.Stop()
	small := t.TempDir()
	if err := syscall.Mount("tmpfs", small, "tmpfs", 0, "size=250m"); err != nil {
		t.Skipf("can't mount a small file system (it takes root): %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(small, 0); err != nil {
			t.Error(err)
		}
	})
	if err := os.CopyFS(filepath.Join(small, "data"), os.DirFS(etcd.DataDir())); err != nil {
		t.Fatal(err)
	}
	var free syscall.Statfs_t
	if err := syscall.Statfs(small, &free); err != nil {
		t.Fatal(err)
	}
	ballast := make([]byte, int64(free.Bavail)*free.Bsize-20<<20)
	if err := os.WriteFile(filepath.Join(small, "ballast"), ballast, 0o600); err != nil {
		t.Fatal(err)
	}
	s := harness.New(t, harness.Keelson, harness.Options{Name: "m1", DataDir: filepath.Join(small, "data")})
	wantRefusal(t, s, "Free up ")
	if err := os.Remove(filepath.Join(small, "ballast")); err != nil {
		t.Fatal(err)
	}
	s.Restart()
}

// wantRefusal starts keelson on a server's directory. It must refuse it and change nothing.
func wantRefusal(t *testing.T, s *harness.Server, want string) {
	t.Helper()
	before := filesOf(t, s.DataDir())
	for _, command := range []string{"plan", "run"} {
		output, err := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), "migrate", command, "--from="+s.DataDir()).CombinedOutput()
		if err == nil || !strings.Contains(string(output), want) {
			t.Errorf("migrate %s: %v: %s", command, err, output)
		}
	}
	s.Become(harness.Keelson).Run()
	wantEnd(t, s, want)
	if diff := cmp.Diff(before, filesOf(t, s.DataDir())); diff != "" {
		t.Errorf("files have changed: (-before +after)\n%s", diff)
	}
}

// wantEnd waits for the end of a server, whose last line must say what to do.
func wantEnd(t *testing.T, s *harness.Server, want string) {
	t.Helper()
	select {
	case <-s.Exited():
	case <-time.After(testTimeout):
		t.Fatal("keelson does not end")
	}
	s.Expect(1)
	lines := strings.Split(strings.TrimSpace(s.Log()), "\n")
	if last := lines[len(lines)-1]; !strings.HasPrefix(last, "keelson: ") || !strings.Contains(last, want) {
		t.Errorf("keelson ends with %q, want %q", last, want)
	}
}

// filesOf returns the hash of each file below a directory.
func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		hash := sha256.New()
		_, err = io.Copy(hash, f)
		all[path] = fmt.Sprintf("%x", hash.Sum(nil))
		return errors.Join(err, f.Close())
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func copyFile(t *testing.T, from, to string) string {
	t.Helper()
	data, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return to
}

// editStore changes etcd's store.
func editStore(t *testing.T, d datadir.Dir, edit func(tx *bbolt.Tx) error) {
	t.Helper()
	db, err := bbolt.Open(d.Backend(), 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Update(edit), db.Close()); err != nil {
		t.Fatal(err)
	}
}

// put writes n values of a size.
func put(t *testing.T, s *harness.Server, n, size int) {
	t.Helper()
	c := s.Client(t)
	for i := range n {
		if _, err := c.Put(t.Context(), fmt.Sprintf("size-%d/%d", size, i), harness.Noise(size)); err != nil {
			t.Fatal(err)
		}
	}
}

// requestV2 writes or deletes a key by etcd's v2 API.
func requestV2(t *testing.T, s *harness.Server, method string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, s.URL()+"/v2/keys/old?value=x", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	if err := response.Body.Close(); err != nil || response.StatusCode >= http.StatusBadRequest {
		t.Fatalf("v2 API: %s, %v", response.Status, err)
	}
}
