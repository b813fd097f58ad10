// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package powercut

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/repair"
	"keelson.io/keelson/test/harness"
)

func spares(s *harness.Server) []string { return glob(s.DataDir(), "member/spare/*.json") }

func spareFiles(s *harness.Server) []string {
	return slices.Concat(glob(s.DataDir(), "member/spare/*"), glob(s.DataDir(), "member/wal/*.spare"))
}

// startAged returns a member with two spare snapshots, of which the older one needs a purged segment.
func startAged(t *testing.T) *harness.Server {
	s := harness.Start(t, harness.Keelson, harness.Options{Args: slices.Concat(quick, purging)})
	await(t, "there is a spare snapshot", func() bool { return len(spares(s)) == 1 })
	put(t, s.Client(t), "old", harness.Noise(50_000))
	purgeWAL(t, s)
	await(t, "there is a second one", func() bool { return len(spares(s)) == 2 })
	for _, key := range []string{"first-key", "second-key", "third-key"} {
		put(t, s.Client(t), key, harness.Noise(2000))
	}
	return s
}

func storeOf(dir string) string { return filepath.Join(dir, "member/snap/keelson.db") }

func tear(file []byte) { clear(file[len(file)/4:]) }

func TestRefusedStart(t *testing.T) {
	t.Parallel()
	s := startAged(t)
	want := content(t, s.Client(t))
	s.Stop()
	succeeds(t, "doctor --data-dir "+s.DataDir(), "no fault was found", "ok       spare snapshot")
	inWAL := func(change func([]byte)) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			edit(t, glob(dir, "member/wal/*.wal")[0], func(wal []byte) { change(wal[bytes.Index(wal, []byte("second-key")):]) })
		}
	}
	for name, damage := range map[string]func(t *testing.T, dir string){
		"torn store":     func(t *testing.T, dir string) { edit(t, storeOf(dir), tear) },
		"store of zeros": func(t *testing.T, dir string) { edit(t, storeOf(dir), func(db []byte) { clear(db) }) },
		"empty store":    func(t *testing.T, dir string) { check(t, os.Truncate(storeOf(dir), 0)) },
		"lost store":     func(t *testing.T, dir string) { check(t, os.Remove(storeOf(dir))) },
		"torn store and newer spare": func(t *testing.T, dir string) {
			edit(t, storeOf(dir), tear)
			edit(t, glob(dir, "member/spare/*.zst")[1], tear)
		},
		"torn store and both spares": func(t *testing.T, dir string) {
			for _, path := range append(glob(dir, "member/spare/*.json"), storeOf(dir)) {
				edit(t, path, tear)
			}
		},
		"flipped WAL": inWAL(func(rest []byte) { rest[0]++ }),
		"short WAL":   inWAL(func(rest []byte) { clear(rest) }),
		"empty WAL":   func(t *testing.T, dir string) { check(t, os.Truncate(glob(dir, "member/wal/*.wal")[0], 0)) },
		"lost WAL":    func(t *testing.T, dir string) { check(t, os.Remove(glob(dir, "member/wal/*.wal")[0])) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "it's data")
			check(t, os.CopyFS(dir, os.DirFS(s.DataDir())))
			damage(t, dir)
			said, _ := tryToStart(t, harness.Keelson, dir)
			command := advised(says(t, said, "delete nothing", "docs/power-cut.md", "snapshot restore"))
			fails(t, `doctor --data-dir "`+dir+`"`, command)
			if out := succeeds(t, command, s.PeerURL()); strings.Contains(out, "migrate undo") {
				t.Errorf("the restore takes the member for an etcd:\n%s", out)
			}
			restored := startRestored(t, harness.Keelson, dir+".new")
			wantContent(t, restored.Client(t), want)
			await(t, "the restored member has a spare snapshot", func() bool { return len(spares(restored)) == 1 })
		})
	}
}

// TestTornAfterTakeover loses the first spare snapshot together with the store.
func TestTornAfterTakeover(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Etcd, harness.Options{Args: quick})
	put(t, s.Client(t), "old", harness.Noise(50_000))
	beginAnew(t, s)
	s.Stop()
	s.Become(harness.Keelson).Restart()
	put(t, s.Client(t), "new", "1")
	want := content(t, s.Client(t))
	await(t, "there is a spare snapshot", func() bool { return len(spares(s)) == 1 })
	s.Stop()
	edit(t, storeOf(s.DataDir()), tear)
	edit(t, spares(s)[0], tear)
	said, _ := tryToStart(t, harness.Keelson, s.DataDir())
	succeeds(t, advised(says(t, said, "snap/db.old --skip-hash-check")))
	wantContent(t, startRestored(t, harness.Keelson, s.DataDir()+".new").Client(t), want)
}

// TestStaleEtcdFileIsNotAdvised has etcd's old file, but no WAL that adds the writes since the takeover.
func TestStaleEtcdFileIsNotAdvised(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Etcd, harness.Options{Args: quick})
	put(t, s.Client(t), "old", harness.Noise(50_000))
	s.Stop()
	s.Become(harness.Keelson).WithArgs("--spare-snapshot-max-bytes=0").Restart()
	put(t, s.Client(t), "new", "1")
	s.Stop()
	edit(t, storeOf(s.DataDir()), tear)
	dir := datadir.New(s.DataDir(), "")
	if err := os.RemoveAll(dir.WAL); err != nil {
		t.Fatal(err)
	}
	if report, err := repair.Examine(t.Context(), dir); err != nil || report.Best != nil {
		t.Errorf("the report is %+v, %v", report, err)
	}
}

func TestSpareIsRemoved(t *testing.T) {
	t.Parallel()
	with := func(flags ...string) func(*testing.T, *harness.Server) {
		return func(_ *testing.T, s *harness.Server) {
			s.Stop()
			s.WithArgs(flags...).Restart()
		}
	}
	for name, change := range map[string]func(*testing.T, *harness.Server){
		"off": func(t *testing.T, s *harness.Server) {
			succeeds(t, "doctor --endpoints "+s.Endpoint(), "ok       spare snapshot")
			with("--spare-snapshot-max-bytes=0")(t, s)
			succeeds(t, "doctor --endpoints "+s.Endpoint(), "neither a spare snapshot nor backups")
		},
		"large store": func(t *testing.T, s *harness.Server) {
			with("--spare-snapshot-max-bytes=10000")(t, s)
			await(t, "there is a warning", func() bool { return strings.Contains(s.Log(), "too large for a spare snapshot") })
		},
		"secrets":   with("--history-retention=24h,1GiB,secrets=23h"),
		"full disk": with("--disk-reserve-bytes=1000000000000000"),
		"backups":   with("--snapshot-schedule=@every 1h", "--snapshot-dir="+t.TempDir()),
		"rollback": func(t *testing.T, s *harness.Server) {
			s.Stop()
			succeeds(t, "migrate undo --etcd-version 3.7 --from "+s.DataDir())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startAged(t)
			change(t, s)
			await(t, "the files are gone", func() bool { return len(spareFiles(s)) == 0 })
		})
	}
}

// TestSpareOutlastsFailingBackups turns backups on with a location that can't be written.
func TestSpareOutlastsFailingBackups(t *testing.T) {
	t.Parallel()
	s := startAged(t)
	want := content(t, s.Client(t))
	s.Stop()
	backups := filepath.Join(t.TempDir(), "backups")
	check(t, os.WriteFile(backups, nil, 0o600))
	s.WithArgs("--snapshot-schedule=@every 1h", "--snapshot-dir="+filepath.Join(backups, "prod")).Restart()
	await(t, "a backup has failed", func() bool { return strings.Contains(s.Log(), "cannot make a scheduled snapshot") })
	s.Stop()
	edit(t, storeOf(s.DataDir()), tear)
	succeeds(t, advised(fails(t, "doctor --data-dir "+s.DataDir(), "member/spare")))
	wantContent(t, startRestored(t, harness.Keelson, s.DataDir()+".new").Client(t), want)
}

// TestTornWithBackups wants the backups to go on with the repaired member.
func TestTornWithBackups(t *testing.T) {
	t.Parallel()
	backups := t.TempDir()
	flags := []string{"--snapshot-dir=" + backups, "--snapshot-schedule=@every 1h", "--snapshot-log-interval=1s"}
	s := harness.Start(t, harness.Keelson, harness.Options{Args: flags})
	await(t, "there is a snapshot", func() bool { return len(glob(backups, "*.json")) == 1 })
	put(t, s.Client(t), "key", harness.Noise(50_000))
	want := content(t, s.Client(t))
	s.Stop()
	edit(t, storeOf(s.DataDir()), tear)
	s.Run()
	<-s.Exited()
	s.Expect(1)
	succeeds(t, says(t, advised(s.Log()), backups+"/latest"))
	restored := harness.Start(t, harness.Keelson, harness.Options{DataDir: s.DataDir() + ".new", Args: flags})
	wantContent(t, restored.Client(t), want)
	await(t, "it has made a snapshot", func() bool { return len(glob(backups, "*.json")) == 2 })
	succeeds(t, "snapshot restore --dry-run --at latest "+backups, "rev:1000")
}
