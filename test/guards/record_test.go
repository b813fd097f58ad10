// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"keelson.io/keelson/test/agekey"
	"keelson.io/keelson/test/harness"
)

var record = flag.Bool("record", false, "write the recording of the previous release to testdata")

// pack writes a directory to an archive.
func pack(t *testing.T, dir, path string) {
	t.Helper()
	file := must(os.Create(path))(t)
	compressed := must(zstd.NewWriter(file, zstd.WithEncoderLevel(zstd.SpeedBestCompression)))(t)
	archive := tar.NewWriter(compressed)
	check(t, errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close(), compressed.Close(), file.Close()))
}

// The files and directories of a recording. Those that a release can't make are missing.
const (
	killedDir    = "killed"      // a data directory after kill -9
	stoppedDir   = "stopped"     // the same one later, after a clean stop. The snapshots below have its data
	downloadFile = "download.db" // as "etcdctl snapshot save" writes it
	savedDir     = "saved-"      // and a format: a backup location with a snapshot of keelsonctl
	locationDir  = "location"    // the encrypted snapshots and the log of the schedule
	keyFile      = "key.txt"     // their key, which protects nothing else
	standbyDir   = "standby"     // has followed the location up to Earlier
	answersFile  = "answers.json"
)

// answers are what a release has answered while its files were recorded. A field is empty if the release
// lacks those files.
type answers struct {
	// Content has the result of content for each data directory.
	Content map[string][]string
	// Data is the result of data at the end, and EarlierData the one at the revision Earlier.
	Data, EarlierData []string
	Earlier           int64
	// History is for checkHistory.
	History map[int64]string
	// Succession is the result of recordSuccession.
	Succession *succession
	// Service is the result of serviceOf for some data directories.
	Service map[string]service
	// SpareData is the result of data for spareDir.
	SpareData []string
	// Crowded has the replies from crowdedDir by question.
	Crowded map[string]reply
}

// keepHistory is a flag with which a recorded history does not expire.
const keepHistory = "--history-retention=876000h,1GiB"

// backupFlags are those of a member that archives its WAL, encrypted for the key in a file.
func backupFlags(t *testing.T, location, keyFile string) []string {
	t.Helper()
	key := must(age.ParseX25519Identity(string(must(os.ReadFile(keyFile))(t))))(t)
	return []string{
		keepHistory, "--snapshot-dir=" + location, "--snapshot-schedule=@every 1h", "--snapshot-format=native",
		"--snapshot-log-interval=100ms", "--snapshot-encrypt-to=" + key.Recipient().String(), harness.SnapshotEachMiB,
	}
}

// recordRelease lets the previous release store all that it can, and returns the directory.
func recordRelease(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	key := must(agekey.Generate())(t)
	harness.WriteFile(t, in(keyFile), []byte(key.String()))
	location := in(locationDir)
	s := harness.Start(t, harness.PreviousKeelson, harness.Options{Args: backupFlags(t, location, in(keyFile))})
	harness.Members{s}.Age(t, location)

	c := s.Client(t)
	a := answers{Content: map[string][]string{}, History: map[int64]string{putConfigMap(t, c, "old", "first"): "first"}}
	putConfigMap(t, c, "old", "second")
	fill(t, c, "killed")
	a.Earlier = putConfigMap(t, c, "mark", "earlier")
	a.EarlierData = data(t, s)
	a.Content[killedDir] = content(t, s)
	s.AwaitSharing(t)
	follow(t, dir, in(standbyDir), a.Earlier)
	s.Kill()
	check(t, os.CopyFS(in(killedDir), os.DirFS(s.DataDir())))

	s.Restart()
	fill(t, c, "stopped")
	last := putConfigMap(t, c, "mark", "last")
	a.Data = data(t, s)
	a.Content[stoppedDir] = content(t, s)
	download(t, s, in(downloadFile))
	tool := harness.Build(t, harness.PreviousKeelsonctl)
	for _, format := range []string{"etcd", "native"} {
		run(t, "", tool, "snapshot", "save", in(savedDir+format), "--format", format, "--endpoints", s.Endpoint())
	}
	follow(t, dir, t.TempDir(), last) // so the location has all writes
	s.Stop()
	check(t, os.CopyFS(in(stoppedDir), os.DirFS(s.DataDir())))
	a.Succession = recordSuccession(t, dir, s, &a)
	a.Service = recordService(t, dir)
	a.SpareData = recordSpare(t, dir)
	a.Crowded = recordCrowded(t, dir)
	harness.WriteFile(t, in(answersFile), must(json.MarshalIndent(a, "", " "))(t))
	return dir
}

// download saves a snapshot as etcdctl does.
func download(t *testing.T, s *harness.Server, file string) {
	t.Helper()
	stream := must(s.Client(t).Snapshot(bounded(t)))(t)
	check(t, os.WriteFile(file, must(io.ReadAll(stream))(t), 0o600))
	check(t, stream.Close())
}

// follow runs a standby of a recording's location until it has a revision.
func follow(t *testing.T, recording, dataDir string, revision int64) {
	t.Helper()
	address := harness.Address(harness.FreePort(t))
	tool := harness.Build(t, harness.PreviousKeelsonctl)
	cmd := exec.CommandContext(t.Context(), tool, "snapshot", "restore", filepath.Join(recording, locationDir), "--follow",
		"--identity", filepath.Join(recording, keyFile), "--data-dir", dataDir, "--poll-interval=100ms", "--listen-metrics", address)
	cmd.Env = harness.CleanEnviron()
	cmd.Stderr = t.Output()
	check(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = cmd.Wait()                          // the signal may count as an error
	}()
	var health struct{ Revision int64 }
	await(t, fmt.Sprint("the standby to reach revision ", revision), func() bool {
		if answer := page(t, "http://"+address+"/health"); answer != "" {
			check(t, json.Unmarshal([]byte(answer), &health))
		}
		return health.Revision >= revision
	})
}

// TestRecording checks a new recording of the previous release. With -record, it writes that recording to testdata.
func TestRecording(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	if !slices.Contains(releases, harness.PreviousRelease) {
		t.Fatalf("the list of releases lacks %s. Add it in releases_test.go", harness.PreviousRelease)
	}
	dir := recordRelease(t)
	if *record {
		pack(t, dir, harness.RecordingPath(t, harness.PreviousRelease))
	}
	checkRecording(t, harness.PreviousRelease, dir)
}
