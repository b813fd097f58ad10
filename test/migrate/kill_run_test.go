// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

var runKills = flag.Int("run-kills", 2, "how often TestRunKilled kills a migration")

// migration is one that TestRunKilled kills.
type migration struct {
	name, from string
	to         harness.Kind
	inPlace    bool
	keys       int64
	took       time.Duration // without a kill; 0 until it is known
}

// TestRunKilled kills "keelsonctl migrate run" at random moments, from each kind of source, with and without a separate
// directory for the log. The same command then completes the member.
func TestRunKilled(t *testing.T) {
	t.Parallel()
	const keys = 10
	etcd := harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
	put(t, etcd, keys, 1<<20)
	etcd.Stop()
	dir := t.TempDir()
	keelson, live, kine := filepath.Join(dir, "keelson"), filepath.Join(dir, "live"), filepath.Join(dir, "state.db")
	keelsonctl(t.Context(), t, "migrate", "run", "--from="+etcd.DataDir(), "--to="+keelson)
	if err := os.CopyFS(live, os.DirFS(etcd.DataDir())); err != nil {
		t.Fatal(err)
	}
	const kineKeys = 20 // in the file
	copyFile(t, "../restore/testdata/kine.db", kine)
	copyFile(t, "../restore/testdata/kine.db-wal", kine+"-wal")
	all := []*migration{
		{name: "etcd's directory taken over", from: etcd.DataDir(), to: harness.Keelson, inPlace: true, keys: keys},
		{name: "etcd's directory copied", from: etcd.DataDir(), to: harness.Keelson, keys: keys},
		{name: "keelson's directory given back", from: keelson, to: harness.Etcd, inPlace: true, keys: keys},
		{name: "keelson's directory copied", from: keelson, to: harness.Etcd, keys: keys},
		{name: "kine", from: "kine:" + kine, to: harness.Keelson, keys: kineKeys},
		{name: "a running etcd", from: harness.Start(t, harness.Etcd, harness.Options{Name: "m1", DataDir: live}).URL(), to: harness.Keelson, keys: keys},
	}
	first := rand.N(2 * len(all))
	for i := first; i < first+*runKills; i++ {
		all[i%len(all)].killed(t, i/len(all)%2 == 1)
	}
}

// killed kills the migration once, and completes it.
func (m *migration) killed(t *testing.T, separateLog bool) {
	t.Helper()
	if m.took == 0 {
		dir, args := m.prepare(t, separateLog)
		start := time.Now()
		keelsonctl(t.Context(), t, args...)
		m.took = time.Since(start)
		remove(t, dir)
	}
	dir, args := m.prepare(t, separateLog)
	defer remove(t, dir)
	moment := rand.N(m.took)
	ctx, cancel := context.WithTimeout(t.Context(), moment)
	defer cancel()
	_ = exec.CommandContext(ctx, harness.Build(t, harness.Keelsonctl), args...).Run() // or it has finished before

	data := filepath.Join(dir, "data")
	_, err := os.Stat(filepath.Join(data, "member"))
	t.Logf("%s, separate log %t: killed after %v of %v; there is a member: %t", m.name, separateLog, moment, m.took, err == nil)
	keelsonctl(t.Context(), t, args...)
	options := harness.Options{Name: "m1", DataDir: data}
	if separateLog {
		options.Args = []string{"--wal-dir=" + filepath.Join(dir, "wal")}
	}
	s := harness.Start(t, m.to, options)
	defer s.Stop()
	got, err := s.Client(t).Get(t.Context(), "", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || got.Count != m.keys {
		t.Errorf("%v keys, want %d: %v", got, m.keys, err)
	}
}

// prepare makes a directory for a migration, and returns it and the arguments of keelsonctl.
func (m *migration) prepare(t *testing.T, separateLog bool) (dir string, args []string) {
	t.Helper()
	dir, err := os.MkdirTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	data, log, from := filepath.Join(dir, "data"), filepath.Join(dir, "wal"), m.from
	if m.inPlace {
		from = data
		err = os.CopyFS(data, os.DirFS(m.from))
		if separateLog {
			err = errors.Join(err, os.Rename(filepath.Join(data, "member", "wal"), log))
			args = append(args, "--wal-dir="+log)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	if separateLog {
		args = append(args, "--to-wal-dir="+log)
	}
	to := data
	if m.to == harness.Etcd {
		to = "etcd:" + data
		args = append(args, "--etcd-version=3.7")
	}
	return dir, append([]string{"migrate", "run", "--idle=1ms", "--from=" + from, "--to=" + to}, args...)
}

func remove(t *testing.T, dir string) {
	t.Helper()
	if err := os.RemoveAll(dir); err != nil {
		t.Error(err)
	}
}
