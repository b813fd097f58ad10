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
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestRecordedData opens what each release has stored. It needs no program of theirs.
func TestRecordedData(t *testing.T) {
	for _, r := range releases {
		t.Run(string(r), func(t *testing.T) {
			t.Parallel()
			checkRecording(t, r, harness.Recording(t, string(r)))
		})
	}
}

// checkRecording compares all files of recordRelease with the answers that the release gave. It changes the files.
func checkRecording(t *testing.T, r release, dir string) {
	in := func(name string) string { return filepath.Join(dir, name) }
	want := readAnswers(t, dir)
	store := filepath.Join(in(stoppedDir), "member", "snap", "keelson.db")

	if r.atLeast(historyFilesSince) {
		wantHistoryFiles(t, dir)
	}
	if r.atLeast(successionSince) {
		checkSuccession(t, r, dir, &want)
	}
	if r.atLeast(serviceSince) {
		checkService(t, dir, &want)
	}
	if r.atLeast(checksumsSince) {
		checkRowChecksums(t, store)
	}
	if r.atLeast(backupsRecordSince) {
		checkBackupsRecord(t, dir)
	}
	if r.atLeast(spareSince) {
		checkSpare(t, dir, want.SpareData)
	}
	if r.atLeast(crowdedSince) {
		checkCrowded(t, dir, want.Crowded)
	}
	t.Run("copy", func(t *testing.T) { checkCopy(t, r, store, want.Data) })
	snapshots := map[string]string{"store": store, "download": in(downloadFile)}
	if r.atLeast(keelsonctlSince) {
		snapshots["etcd"] = in(savedDir + "etcd/latest")
		snapshots["native"] = in(savedDir + "native/latest")
	}
	for name, snapshot := range snapshots {
		t.Run(name, func(t *testing.T) { same(t, "the restored data", restore(t, snapshot), want.Data) })
	}
	for _, name := range []string{killedDir, stoppedDir} {
		t.Run(name, func(t *testing.T) { checkDirectory(t, r, in(name), want.Content[name], want.History) })
	}
	if r.atLeast(walArchiveSince) {
		checkLocation(t, dir, &want)
	}
}

func readAnswers(t *testing.T, dir string) (recorded answers) {
	t.Helper()
	check(t, json.Unmarshal(must(os.ReadFile(filepath.Join(dir, answersFile)))(t), &recorded))
	return recorded
}

// checkDirectory starts a member on a recorded data directory, and then writes to it and restarts it.
func checkDirectory(t *testing.T, r release, dataDir string, want []string, history map[int64]string) {
	if !r.atLeast(keelsonctlSince) {
		history = nil
	}
	checkHistory(t, history, "--data-dir", dataDir)

	args := []string{keepHistory, "--scrub-interval=300ms"}
	s := harness.Start(t, harness.Keelson, harness.Options{Name: "keelson-" + string(r), DataDir: dataDir, Args: args})
	same(t, "the content", content(t, s), want)
	checkHistory(t, history, "--endpoints", s.Endpoint())
	checkScrub(t, r, s)

	fill(t, s.Client(t), "upgraded")
	written := content(t, s)
	s.Kill()
	s.Restart()
	same(t, "the content after further writes", content(t, s), written)
	checkHistory(t, history, "--endpoints", s.Endpoint())
}

// checkCopy restores a copy by VACUUM INTO. The first release kept no sum of the rows, which is worth a warning.
func checkCopy(t *testing.T, r release, store string, want []string) {
	copied := filepath.Join(t.TempDir(), "copy.db")
	db := must(sql.Open("sqlite", "file:"+store+"?immutable=1"))(t)
	_, err := db.ExecContext(t.Context(), "VACUUM INTO ?", copied)
	check(t, errors.Join(err, db.Close()))
	same(t, "the restored data", restore(t, copied), want)

	dryRun := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), "snapshot", "restore", copied, "--dry-run")
	dryRun.Dir = t.TempDir()
	out := string(must(dryRun.CombinedOutput())(t))
	if strings.Contains(out, "can't be checked for corrupt values") == r.atLeast(keelsonctlSince) || strings.Contains(out, "was deleted") {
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

// wantHistoryFiles makes sure that the checks of the history read plain files, and not only a catalogue.
func wantHistoryFiles(t *testing.T, dir string) {
	t.Helper()
	for _, name := range []string{killedDir, stoppedDir, crowdedDir} {
		pattern := filepath.Join(dir, name, "member", "snap", "keelson.db-history-blocks", "*")
		if len(must(filepath.Glob(pattern))(t)) == 0 {
			t.Fatalf("the recording has no file %s", pattern)
		}
	}
}

// checkHistory compares the ConfigMap "old" with the texts that it had at some revisions.
func checkHistory(t *testing.T, texts map[int64]string, source ...string) {
	t.Helper()
	for revision, want := range texts {
		args := []string{"get", "cm/old", "-n", "shop", "-o", "jsonpath={.data.text}", "--at", fmt.Sprint("rev:", revision)}
		if got := run(t, "", harness.Build(t, harness.Keelsonctl), append(args, source...)...); got != want {
			t.Fatalf("keelsonctl with %q has %q at revision %d, want %q", source, got, revision, want)
		}
	}
}

// restore returns the data of a server that is restored from a snapshot.
func restore(t *testing.T, snapshot ...string) []string {
	t.Helper()
	run(t, "", harness.Build(t, harness.Keelsonctl), append([]string{"snapshot", "verify"}, snapshot...)...)
	return makeMember(t, harness.New(t, harness.Keelson, harness.Options{}), append([]string{"restore"}, snapshot...)...)
}

// toolOf has the keelsonctl of each kind of server.
var toolOf = map[harness.Kind]harness.Binary{harness.Keelson: harness.Keelsonctl, harness.PreviousKeelson: harness.PreviousKeelsonctl}

// makeMember runs a command of "keelsonctl snapshot" that makes the directory of a server, and returns the server's
// data.
func makeMember(t *testing.T, s *harness.Server, command ...string) []string {
	t.Helper()
	run(t, "", harness.Build(t, toolOf[s.Kind()]), slices.Concat([]string{"snapshot"}, command, []string{
		"--data-dir", s.DataDir(), "--name", s.Name(), "--initial-advertise-peer-urls", s.PeerURL(), "--initial-cluster", s.Name() + "=" + s.PeerURL(),
	})...)
	s.Restart()
	defer s.Stop()
	return data(t, s)
}
