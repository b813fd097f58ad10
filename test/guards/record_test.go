// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"keelson.io/keelson/test/harness"
)

var record = flag.Bool("record", false, "write the files in testdata anew, with the programs and sources of the releases")

func commitOf(release harness.Kind) string { return strings.TrimPrefix(release.String(), "keelson-") }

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

// answers are what a release has answered while its files were recorded.
type answers struct {
	// Content has the result of content for each data directory.
	Content map[string][]string
	// Data is the result of data at the end, and EarlierData the one at the revision Earlier.
	Data, EarlierData []string
	Earlier           int64
	// History is for checkHistory.
	History map[int64]string
	// Succession is nil before the fourth release.
	Succession *succession
	// Service is the result of serviceOf for some data directories, from the fifth release on.
	Service map[string]service
	// SpareData is the result of data for spareDir, from the seventh release on.
	SpareData []string
	// Crowded has the replies from crowdedDir by question, from 0.6.0 on.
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

// recordRelease lets a release store all that it can, and returns the directory.
func recordRelease(t *testing.T, release harness.Kind) string {
	t.Helper()
	dir := t.TempDir()
	tool := toolOf[release]
	in := func(name string) string { return filepath.Join(dir, name) }
	s := harness.New(t, release, harness.Options{})
	location := t.TempDir()
	if release == harness.SecondKeelson {
		s.WithArgs(keepHistory)
	}
	if release >= harness.ThirdKeelson {
		key := must(age.GenerateX25519Identity())(t)
		harness.WriteFile(t, in(keyFile), []byte(key.String()))
		location = in(locationDir)
		s.WithArgs(backupFlags(t, location, in(keyFile))...)
	}
	s.Restart()
	harness.Members{s}.Age(t, location)

	c := s.Client(t)
	a := answers{Content: map[string][]string{}, History: map[int64]string{putConfigMap(t, c, "old", "first"): "first"}}
	putConfigMap(t, c, "old", "second")
	fill(t, c, "killed")
	a.Earlier = putConfigMap(t, c, "mark", "earlier")
	a.EarlierData = data(t, s)
	a.Content[killedDir] = content(t, s)
	s.AwaitSharing(t)
	if release >= harness.ThirdKeelson {
		follow(t, tool, dir, in(standbyDir), a.Earlier)
	}
	s.Kill()
	check(t, os.CopyFS(in(killedDir), os.DirFS(s.DataDir())))

	s.Restart()
	fill(t, c, "stopped")
	last := putConfigMap(t, c, "mark", "last")
	a.Data = data(t, s)
	a.Content[stoppedDir] = content(t, s)
	download(t, s, in(downloadFile))
	if release >= harness.SecondKeelson {
		for _, format := range []string{"etcd", "native"} {
			run(t, "", harness.Build(t, tool), "snapshot", "save", in(savedDir+format), "--format", format, "--endpoints", s.Endpoint())
		}
	}
	if release >= harness.ThirdKeelson {
		follow(t, tool, dir, t.TempDir(), last) // so the location has all writes
	}
	s.Stop()
	check(t, os.CopyFS(in(stoppedDir), os.DirFS(s.DataDir())))
	if release >= harness.FourthKeelson {
		a.Succession = recordSuccession(t, dir, s, &a)
	}
	if release >= harness.FifthKeelson {
		a.Service = recordService(t, release, dir)
	}
	if release >= harness.SeventhKeelson {
		a.SpareData = recordSpare(t, release, dir)
	}
	if release >= harness.PreviousKeelson {
		a.Crowded = recordCrowded(t, dir)
	}
	harness.WriteFile(t, in(answersFile), must(json.MarshalIndent(a, "", " "))(t))
	return dir
}

// follow runs a standby of a recording's location until it has a revision.
func follow(t *testing.T, tool harness.Binary, recording, dataDir string, revision int64) {
	t.Helper()
	address := harness.Address(harness.FreePort(t))
	cmd := exec.CommandContext(t.Context(), harness.Build(t, tool), "snapshot", "restore", filepath.Join(recording, locationDir), "--follow",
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

// TestRecording checks a new recording of each release. With -record, it writes that to testdata.
func TestRecording(t *testing.T) {
	harness.Long(t)
	for _, release := range releases {
		t.Run(release.String(), func(t *testing.T) {
			t.Parallel()
			dir := recordRelease(t, release)
			if *record {
				pack(t, dir, harness.RecordingPath(t, commitOf(release)))
			}
			checkRecording(t, release, dir)
		})
	}
}
