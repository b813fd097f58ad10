// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// quick are flags with which members notice soon that their leader is gone.
var quick = []string{"--heartbeat-interval=50", "--election-timeout=500"}

func recoverCommand(t *testing.T, dir string, flags ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), append([]string{"recover", "--data-dir", dir}, flags...)...)
	cmd.Env = harness.CleanEnviron()
	return cmd
}

// wantRecover runs recover, which must succeed and print a text.
func wantRecover(t *testing.T, text, dir string, flags ...string) string {
	t.Helper()
	out, err := recoverCommand(t, dir, flags...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), text) {
		t.Fatalf("want %q: %v\n%s", text, err, out)
	}
	return string(out)
}

// wantNoRecover runs recover, which must name a cause and change nothing. It waits for members to lose their leader.
func wantNoRecover(t *testing.T, cause, dir string, flags ...string) {
	t.Helper()
	before := describeFiles(t, dir)
	for end := time.Now().Add(time.Minute); ; <-time.After(50 * time.Millisecond) {
		out, err := recoverCommand(t, dir, flags...).CombinedOutput()
		if err != nil && strings.Contains(string(out), cause) {
			break
		}
		if err == nil || !strings.Contains(string(out), "has a leader") || time.Now().After(end) {
			t.Fatalf("want the refusal %q: %v\n%s", cause, err, out)
		}
	}
	if after := describeFiles(t, dir); after != before {
		t.Errorf("the refusal %q has changed\n%s\nto\n%s", cause, before, after)
	}
}

func describeFiles(t *testing.T, dir string) string {
	t.Helper()
	var text strings.Builder
	eachFile(t, dir, func(path string, info fs.FileInfo) {
		if text.WriteString("\n" + path); !info.IsDir() {
			fmt.Fprint(&text, " ", info.Size(), " ", info.ModTime())
		}
	})
	return text.String()
}

func eachFile(t *testing.T, dir string, visit func(path string, info fs.FileInfo)) {
	t.Helper()
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			visit(path, info)
		}
		return err
	}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// putAt writes a key, and returns its revision.
func putAt(t *testing.T, s *harness.Server, key string) int64 {
	t.Helper()
	r, err := s.Client(t).Put(t.Context(), key, "value of "+key)
	must(t, err)
	return r.Header.Revision
}

// wantKey reads a key, after which the member has all earlier writes. It returns the store's revision.
func wantKey(t *testing.T, s *harness.Server, key string) int64 {
	t.Helper()
	r, err := s.Client(t).Get(t.Context(), key)
	if err != nil || len(r.Kvs) != 1 || string(r.Kvs[0].Value) != "value of "+key {
		t.Fatalf("%s at %s: %v, %v", key, s.Name(), r, err)
	}
	return r.Header.Revision
}

// TestRecover loses three of five members with TLS, one after the other. The survivors lack a write that a client has
// seen.
func TestRecover(t *testing.T) {
	t.Parallel()
	ca := harness.NewAuthority(t, "members")
	pair := ca.Issue(harness.Leaf{CN: "member", Hosts: []string{"127.0.0.1"}})
	certs := []string{"--peer-cert-file=" + pair.CertFile, "--peer-key-file=" + pair.KeyFile, "--peer-trusted-ca-file=" + ca.File()}
	all := harness.StartMembers(t, harness.Keelson, 5, harness.Options{
		PeerScheme: "https", Args: append(append([]string{"--peer-client-cert-auth"}, quick...), certs...),
	}, nil)
	older := all[0]
	newer := all[1]
	lost := all[2:]
	if out, err := recoverCommand(t, older.DataDir()).CombinedOutput(); err == nil || !strings.Contains(string(out), "Stop the member and any keelsonctl command") {
		t.Errorf("a member that runs: %v, %s", err, out)
	}
	older.Stop()
	putAt(t, newer, "kept")
	wantNoRecover(t, "the cluster has its quorum", older.DataDir(), certs...)
	wantNoRecover(t, "can't be queried: ", older.DataDir())
	newer.Kill() // its store may lack the write
	seen := putAt(t, lost[0], "lost")
	lost[0].Kill()
	wantNoRecover(t, "3 of 5 voters have their data", older.DataDir(), certs...)
	lost[1].Kill()
	lost[2].Kill()
	newer.Run()
	awaitLog(t, newer, "is starting a new election")
	wantNoRecover(t, newer.Name()+" has a newer WAL", older.DataDir(), certs...)
	newer.Kill()
	older.Run()
	awaitLog(t, older, "is starting a new election")
	before := describeFiles(t, newer.DataDir())
	wantRecover(t, "runs without a leader", newer.DataDir(), append(certs, "--dry-run")...)
	if describeFiles(t, newer.DataDir()) != before {
		t.Error("--dry-run has changed files")
	}
	t.Log(wantRecover(t, "is now a single-node cluster", newer.DataDir(), certs...))
	wantRecover(t, "nothing was changed", newer.DataDir(), certs...)

	newer.Restart()
	if revision := wantKey(t, newer, "kept"); revision <= seen {
		t.Errorf("the revision went back from %d to %d", seen, revision)
	}
	if r := <-newer.Client(t).Watch(t.Context(), "lost", clientv3.WithRev(seen+1)); !errors.Is(r.Err(), rpctypes.ErrCompacted) {
		t.Errorf("a client that has seen the lost write goes on watching: %v", r)
	}
	history := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), "changes", "--since=rev:1", "--endpoints", newer.Endpoint())
	if out, err := history.CombinedOutput(); err != nil {
		t.Errorf("the history of objects has a gap: %v, %s", err, out)
	}
	lost[0].Run()
	for _, s := range []*harness.Server{older, lost[0]} { // they are refused, and stop
		<-s.Exited()
		s.Expect(0)
	}
	wantNoRecover(t, "the cluster has its quorum", lost[2].DataDir(), certs...) // a second survivor must not follow
}

// awaitLog waits until the server logs a text once more.
func awaitLog(t *testing.T, s *harness.Server, text string) {
	t.Helper()
	before := strings.Count(s.Log(), text)
	for end := time.Now().Add(time.Minute); strings.Count(s.Log(), text) == before; <-time.After(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s does not log %q", s.Name(), text)
		}
	}
}

// survivorOfTwo returns a member that was killed with the key "kept", and whose cluster has lost its other member.
func survivorOfTwo(t *testing.T) *harness.Server {
	t.Helper()
	both := harness.StartMembers(t, harness.Keelson, 2, harness.Options{Args: quick}, nil)
	putAt(t, both[0], "kept")
	both[0].Kill()
	both[1].Kill()
	return both[0]
}

// TestRecoverAndGrow recovers as root a member of another user, whose log is elsewhere. It can then go back to the last
// release, and an etcd that joins gets the same store. The copy has the member as it was.
func TestRecoverAndGrow(t *testing.T) {
	t.Parallel()
	s := survivorOfTwo(t)
	log := filepath.Join(t.TempDir(), "log")
	must(t, os.Rename(filepath.Join(s.DataDir(), "member/wal"), log))
	wantNoRecover(t, "Set --wal-dir", s.DataDir())
	user := os.Geteuid()
	if user == 0 {
		user = 65532
	}
	for _, dir := range []string{s.DataDir(), log} {
		eachFile(t, dir, func(path string, _ fs.FileInfo) { must(t, os.Chown(path, user, -1)) })
	}
	wantRecover(t, "is now a single-node cluster", s.DataDir(), "--wal-dir", log)
	for _, dir := range []string{s.DataDir(), log} {
		eachFile(t, dir, func(path string, info fs.FileInfo) {
			if owner := info.Sys().(*syscall.Stat_t).Uid; int(owner) != user {
				t.Errorf("%s belongs to %d", path, owner)
			}
		})
	}
	copies, err := filepath.Glob(filepath.Join(s.DataDir(), "before-recover-*"))
	if err != nil || len(copies) != 1 {
		t.Fatal(copies, err)
	}
	wantRecover(t, "would become a single-node cluster", copies[0], "--dry-run")

	mustCtl(t, "migrate", "undo", "--from", s.DataDir(), "--wal-dir", log, "--etcd-version=3.7")
	s.WithArgs("--wal-dir=" + log).Become(harness.Etcd).Restart()
	revision := wantKey(t, s, "kept")
	s.Stop()
	s.Become(harness.Keelson).Restart()
	ctx := t.Context()
	etcd := harness.Members{s}.Add(t, "added", func(c clientv3.Cluster, url string) error {
		_, err := c.MemberAdd(ctx, []string{url})
		return err
	})
	etcd.WithArgs("--wal-dir=").Become(harness.Etcd).Restart()
	if got := wantKey(t, etcd, "kept"); got != revision {
		t.Errorf("the new member is at revision %d, want %d", got, revision)
	}
	s.Stop()
	wantNoRecover(t, "2 of 2 voters have their data", s.DataDir(), "--wal-dir", log, "--command-timeout=1s")
	etcd.Kill()
	wantNoRecover(t, "belongs to etcd, not keelson", etcd.DataDir())
}

// TestRecoverRefuses gives recover directories with which no member can continue.
func TestRecoverRefuses(t *testing.T) {
	t.Parallel()
	wantNoRecover(t, "holds no member", t.TempDir())
	s := harness.Start(t, harness.Keelson, harness.Options{})
	putAt(t, s, "kept")
	learner := harness.Members{s}.Add(t, "learner", func(c clientv3.Cluster, url string) error {
		_, err := c.MemberAddAsLearner(t.Context(), []string{url})
		return err
	})
	learner.Run()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for client := learner.Client(t); ; <-time.After(20 * time.Millisecond) {
		if r, err := client.Get(ctx, "kept", clientv3.WithSerializable()); err == nil && len(r.Kvs) == 1 {
			break
		}
		must(t, ctx.Err())
	}
	learner.Stop()
	s.Stop()
	wantNoRecover(t, "is not a voting member", learner.DataDir())
	wantNoRecover(t, "1 of 1 voters have their data", s.DataDir())
}

// TestRecoverRefusesDisks changes a value in the log and in the store, and leaves no room for the copy.
func TestRecoverRefusesDisks(t *testing.T) {
	t.Parallel()
	both := harness.StartMembers(t, harness.Keelson, 2, harness.Options{Args: quick}, nil)
	putAt(t, both[0], "kept")
	putAt(t, both[0], "later")
	both[1].Kill()
	both[0].Stop()
	dir := both[0].DataDir()
	for _, file := range []string{"wal/0000000000000000-0000000000000000.wal", "snap/keelson.db"} {
		path := filepath.Join(dir, "member", file)
		whole, err := os.ReadFile(path)
		must(t, err)
		harness.WriteFile(t, path, bytes.ReplaceAll(whole, []byte("value of kept"), []byte("value of kepi")))
		wantNoRecover(t, "is corrupt", dir)
		harness.WriteFile(t, path, whole)
	}
	small := t.TempDir()
	err := syscall.Mount("tmpfs", small, "tmpfs", 0, "size=1m")
	if errors.Is(err, syscall.EPERM) {
		t.Skip("needs the right to mount a small file system")
	}
	must(t, err)
	defer func() { must(t, syscall.Unmount(small, syscall.MNT_DETACH)) }()
	wantNoRecover(t, "a copy of the member needs", dir, "--copy-dir", small)
}

// TestRecoverKilled kills recover when each of its files appears. While its work is half done, the server refuses to
// start. The next run finishes the work, and the revision is raised once.
func TestRecoverKilled(t *testing.T) {
	t.Parallel()
	s := survivorOfTwo(t)
	dir := s.DataDir()
	original := filepath.Join(t.TempDir(), "original")
	must(t, os.Rename(dir, original))
	for _, sign := range []string{
		"member/snap/keelson-reader-*/*", "keelson-reader-*/*/member/*/*", "member/recovering", "member/snap/*.snap.db", "member/snap/*.snap", "",
	} {
		must(t, os.RemoveAll(dir))
		must(t, exec.CommandContext(t.Context(), "cp", "-a", "--sparse=always", original, dir).Run())
		exists := func(pattern string) bool {
			found, err := filepath.Glob(filepath.Join(dir, pattern))
			return err == nil && len(found) > 0
		}
		reached := func() bool { return exists(sign) }
		if sign == "" { // the new store has taken the place of the old one
			reached = func() bool { return exists("member/snap/*.snap") && !exists("member/snap/*.snap.db") }
		}
		killWhen(t, recoverCommand(t, dir), reached)
		if exists("member/recovering") {
			s.Run()
			<-s.Exited()
			if s.Expect(1); !strings.Contains(s.Log(), "'keelsonctl recover' has not finished") {
				t.Errorf("killed at %q: the server says\n%s", sign, s.Log())
			}
		}
		t.Logf("killed at %q, half done: %t", sign, exists("member/recovering"))
		wantRecover(t, "a single-node cluster", dir)
		if exists("keelson-reader-*/*") || exists("member/snap/keelson-reader-*/*") || !exists("before-recover-*") {
			t.Errorf("killed at %q: %s", sign, describeFiles(t, dir))
		}
		s.Restart()
		if revision := wantKey(t, s, "kept"); revision/1e9 != 1 {
			t.Errorf("killed at %q: revision %d", sign, revision)
		}
		s.Kill()
	}
}

// killWhen runs a command, and kills it as soon as a condition holds.
func killWhen(t *testing.T, cmd *exec.Cmd, reached func() bool) {
	t.Helper()
	must(t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for !reached() {
		select {
		case err := <-ended:
			must(t, err)
			return
		case <-time.After(100 * time.Microsecond):
		}
	}
	_ = cmd.Process.Kill() // it may have ended
	<-ended                //nolint:errcheck // the command was killed
}
