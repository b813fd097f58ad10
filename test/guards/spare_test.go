// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// spareDir is the data directory of a single-node cluster without backups. It has two spare snapshots, and the older
// snapshot needs a purged segment of the WAL.
const spareDir = "spare"

// Patterns of the files below such a data directory.
const (
	spareManifests = "member/spare/*.json"
	purgedSegments = "member/wal/purged-*.spare"
	liveSegments   = "member/wal/*.wal"
)

// recordSpare adds spareDir to a recording, and returns the member's data.
func recordSpare(t *testing.T, dir string) []string {
	t.Helper()
	s := harness.Start(t, harness.PreviousKeelson, harness.Options{Args: []string{"--max-wals=1", "--snapshot-count=50"}})
	c := s.Client(t)
	count := func(pattern string) int { return len(must(filepath.Glob(filepath.Join(s.DataDir(), pattern)))(t)) }
	await(t, "the first spare snapshot", func() bool { return count(spareManifests) == 1 })

	fill(t, c, "purged")
	for count(liveSegments)+count(purgedSegments) == 1 {
		must(c.Delete(bounded(t), strings.Repeat("x", 1<<20)))(t) // fills the WAL, and leaves the store small
	}
	await(t, "the second spare snapshot", func() bool {
		must(c.Put(bounded(t), "/filler", ""))(t) // the purge waits for a raft snapshot
		return count(spareManifests) == 2
	})

	putConfigMap(t, c, "mark", "only in the WAL")
	want := data(t, s)
	s.Stop()
	check(t, os.CopyFS(filepath.Join(dir, spareDir), os.DirFS(s.DataDir())))
	return want
}

// checkSpare deletes the store of spareDir, and restores its data from each spare snapshot.
func checkSpare(t *testing.T, dir string, want []string) {
	t.Run("spare snapshots", func(t *testing.T) {
		dataDir := filepath.Join(dir, spareDir)
		manifests := must(filepath.Glob(filepath.Join(dataDir, spareManifests)))(t)
		purged := must(filepath.Glob(filepath.Join(dataDir, purgedSegments)))(t)
		if len(manifests) != 2 || len(purged) == 0 {
			t.Fatalf("the recording has the spare snapshots %q, and the purged segments %q", manifests, purged)
		}
		check(t, os.Remove(filepath.Join(dataDir, "member", "snap", "keelson.db")))

		doctor := exec.CommandContext(bounded(t), harness.Build(t, harness.Keelsonctl), "doctor", "--data-dir", dataDir)
		advice, _ := doctor.CombinedOutput() // it fails, because the store is missing
		if !strings.Contains(string(advice), "snapshot restore "+filepath.Dir(manifests[0])) {
			t.Errorf("doctor advises no restore from a spare snapshot:\n%s", advice)
		}

		wal := filepath.Join(dataDir, "member", "wal")
		for _, manifest := range manifests {
			snapshot := strings.TrimSuffix(manifest, ".json")
			s := harness.New(t, harness.Keelson, harness.Options{})
			same(t, "the data from "+snapshot, makeMember(t, s, "restore", snapshot, "--etcd-wal", wal), want)
		}
	})
}
