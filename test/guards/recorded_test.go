// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestRecordedData opens what each release has stored. It needs no program of theirs.
func TestRecordedData(t *testing.T) {
	for _, release := range releases {
		t.Run(release.String(), func(t *testing.T) {
			t.Parallel()
			checkRecording(t, release, harness.Recording(t, commitOf(release)))
		})
	}
}

// checkRecording compares all files of recordRelease with the answers that the release gave. It changes the files.
func checkRecording(t *testing.T, release harness.Kind, dir string) {
	in := func(name string) string { return filepath.Join(dir, name) }
	var want answers
	check(t, json.Unmarshal(must(os.ReadFile(in(answersFile)))(t), &want))
	store := filepath.Join(in(stoppedDir), "member", "snap", "keelson.db")

	if release >= harness.FourthKeelson {
		checkSuccession(t, release, dir, &want)
	}
	if release >= harness.FifthKeelson {
		checkService(t, dir, &want)
		checkRowChecksums(t, store)
	}
	if release >= harness.SixthKeelson {
		checkBackupsRecord(t, dir)
	}
	if release >= harness.SeventhKeelson {
		checkSpare(t, dir, want.SpareData)
	}
	if release >= harness.PreviousKeelson {
		checkCrowded(t, dir, want.Crowded)
	}
	t.Run("copy", func(t *testing.T) { checkCopy(t, release, store, want.Data) })
	snapshots := map[string]string{"store": store, "download": in(downloadFile)}
	if release >= harness.SecondKeelson {
		snapshots["etcd"] = in(savedDir + "etcd/latest")
		snapshots["native"] = in(savedDir + "native/latest")
	}
	for name, snapshot := range snapshots {
		t.Run(name, func(t *testing.T) { same(t, "the restored data", restore(t, harness.Keelson, snapshot), want.Data) })
	}
	for _, name := range []string{killedDir, stoppedDir} {
		t.Run(name, func(t *testing.T) {
			s := harness.Start(t, harness.Keelson, harness.Options{Name: release.String(), DataDir: in(name), Args: []string{keepHistory}})
			same(t, "the content", content(t, s), want.Content[name])
			if release >= harness.SecondKeelson {
				checkHistory(t, harness.Keelsonctl, want.History, "--endpoints", s.Endpoint())
			}
		})
	}
	if release >= harness.ThirdKeelson {
		checkLocation(t, dir, &want)
	}
}

// checkCopy restores a copy by VACUUM INTO. The first release kept no sum of the rows, which is worth a warning.
func checkCopy(t *testing.T, release harness.Kind, store string, want []string) {
	copied := filepath.Join(t.TempDir(), "copy.db")
	db := must(sql.Open("sqlite", "file:"+store+"?immutable=1"))(t)
	_, err := db.ExecContext(t.Context(), "VACUUM INTO ?", copied)
	check(t, errors.Join(err, db.Close()))
	same(t, "the restored data", restore(t, harness.Keelson, copied), want)

	dryRun := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), "snapshot", "restore", copied, "--dry-run")
	dryRun.Dir = t.TempDir()
	out := string(must(dryRun.CombinedOutput())(t))
	if strings.Contains(out, "can't be checked for corrupt values") != (release == harness.FirstKeelson) || strings.Contains(out, "was deleted") {
		t.Errorf("the restore says:\n%s", out)
	}
}

// checkLocation restores from encrypted snapshots and a WAL archive, and promotes a standby that is behind them.
func checkLocation(t *testing.T, dir string, want *answers) {
	location := filepath.Join(dir, locationDir)
	key := "--identity=" + filepath.Join(dir, keyFile)
	t.Run("encrypted snapshots", func(t *testing.T) {
		manifests := must(filepath.Glob(filepath.Join(location, "*.json")))(t)
		if len(manifests) < 3 {
			t.Fatalf("the location has only %q", manifests)
		}
		for _, manifest := range manifests {
			run(t, "", harness.Build(t, harness.Keelsonctl), "snapshot", "verify", strings.TrimSuffix(manifest, ".json"), key)
		}
	})
	t.Run("log", func(t *testing.T) {
		run(t, "", harness.Build(t, harness.Keelsonctl), "snapshot", "verify", location, "--log", key)
		for at, data := range map[string][]string{"latest": want.Data, fmt.Sprint("rev:", want.Earlier): want.EarlierData} {
			s := harness.New(t, harness.Keelson, harness.Options{})
			same(t, "the data at "+at, makeMember(t, s, "restore", location, key, "--at", at), data)
		}
	})
	t.Run("standby", func(t *testing.T) {
		// Without its location, a standby can have its data only from its own store.
		alone := harness.New(t, harness.Keelson, harness.Options{})
		check(t, os.CopyFS(alone.DataDir(), os.DirFS(filepath.Join(dir, standbyDir))))
		same(t, "the standby's own data", makeMember(t, alone, "promote", filepath.Join(dir, "lost"), key), want.EarlierData)

		s := harness.New(t, harness.Keelson, harness.Options{DataDir: filepath.Join(dir, standbyDir)})
		same(t, "the promoted data", makeMember(t, s, "promote", location, key), want.Data)
	})
}
