// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"keelson.io/keelson/test/harness"
)

// The files of a recording in which a restored cluster has taken over.
const (
	timelinesDir = "timelines"    // locationDir later: with the restored cluster's timeline, and a rehearsal's receipt
	restoredDir  = "restored"     // the data directory of that cluster
	servedFile   = "served-later" // keelson.served of stoppedDir, had that member run beside the restored one
)

// succession is what a release has answered about those files.
type succession struct {
	// Periods is the result of periods, and Data that of data in the restored cluster.
	Periods []period
	Data    []string
	// Last is the last revision of the first cluster, and Since the time at which it first had a leader.
	Last  int64
	Since time.Time
	// Rehearsed is the time of the rehearsal, as a member's metrics have it.
	Rehearsed float64
}

// period is an item of "snapshot ls --log -o json".
type period struct {
	Timeline, State, Parent, Cause string
	Members                        []string
	From, To                       struct{ Index, Revision int64 }
}

func periods(t *testing.T, tool harness.Binary, location string) (all []period) {
	t.Helper()
	check(t, json.Unmarshal([]byte(run(t, "", harness.Build(t, tool), "snapshot", "ls", location, "--log", "-o", "json")), &all))
	return all
}

// awaitArchived returns the period that can restore a revision.
func awaitArchived(t *testing.T, tool harness.Binary, location string, revision int64) (found period) {
	t.Helper()
	await(t, fmt.Sprint("the revision ", revision, " in the backups"), func() bool {
		for _, found = range periods(t, tool, location) {
			if found.State == "restorable" && found.From.Revision <= revision && revision <= found.To.Revision {
				return true
			}
		}
		return false
	})
	return found
}

// page returns what a URL serves, or nothing.
func page(t *testing.T, url string) string {
	t.Helper()
	response, err := http.DefaultClient.Do(must(http.NewRequestWithContext(bounded(t), http.MethodGet, url, nil))(t))
	if err != nil {
		return ""
	}
	body, err := io.ReadAll(response.Body)
	check(t, errors.Join(err, response.Body.Close()))
	return string(body)
}

// servesSince returns the first time at which a member had a leader.
func servesSince(t *testing.T, s *harness.Server) time.Time {
	t.Helper()
	var process struct {
		Serves bool
		Since  time.Time
	}
	await(t, "a member that serves", func() bool {
		check(t, json.Unmarshal([]byte(page(t, s.PeerURL()+"/start")), &process))
		return process.Serves && !process.Since.IsZero()
	})
	return process.Since
}

// passedRehearsal returns the time of the rehearsal that a member exports.
func passedRehearsal(t *testing.T, s *harness.Server) float64 {
	t.Helper()
	var text string
	await(t, "a passed rehearsal in the metrics", func() (found bool) {
		metrics := page(t, s.URL()+"/metrics")
		_, text, found = strings.Cut(metrics, "\nkeelson_snapshot_rehearsal_timestamp_seconds ")
		return found && strings.Contains(metrics, "\nkeelson_snapshot_rehearsal_success 1\n")
	})
	return must(strconv.ParseFloat(strings.Fields(text)[0], 64))(t)
}

func servedPath(dataDir string) string {
	return filepath.Join(dataDir, "member", "snap", "keelson.served")
}

// recordSuccession restores the revision Earlier of a recording, whose server has stopped, and rehearses the result.
func recordSuccession(t *testing.T, dir string, first *harness.Server, a *answers) *succession {
	t.Helper()
	in := func(name string) string { return filepath.Join(dir, name) }
	tool := harness.PreviousKeelsonctl
	location := in(timelinesDir)
	key := "--identity=" + in(keyFile)
	check(t, os.CopyFS(location, os.DirFS(in(locationDir))))
	// The first cluster runs on with a location of its own, so only its keelson.served shows that.
	first.WithArgs("--snapshot-dir=" + copyOf(t, location)).Restart()
	want := &succession{Since: servesSince(t, first), Last: must(first.Client(t).Get(bounded(t), "/"))(t).Header.Revision}

	s := harness.New(t, first.Kind(), harness.Options{Name: restoredDir, Args: backupFlags(t, location, in(keyFile))})
	makeMember(t, s, "restore", location, key, "--at", fmt.Sprint("rev:", a.Earlier))
	s.Restart()
	awaitArchived(t, tool, location, putConfigMap(t, s.Client(t), "mark", "restored"))
	run(t, "", harness.Build(t, tool), "snapshot", "rehearse", location, key, "--temp-dir", t.TempDir())
	want.Data = data(t, s)
	want.Rehearsed = passedRehearsal(t, s)
	s.Stop()
	first.Stop()
	want.Periods = periods(t, tool, location)
	check(t, os.CopyFS(in(restoredDir), os.DirFS(s.DataDir())))
	harness.WriteFile(t, in(servedFile), must(os.ReadFile(servedPath(first.DataDir())))(t))
	return want
}

// checkSuccession changes none of the recording's files.
func checkSuccession(t *testing.T, r release, dir string, a *answers) {
	in := func(name string) string { return filepath.Join(dir, name) }
	want := a.Succession
	i := slices.IndexFunc(want.Periods, func(p period) bool { return p.Cause == "restored" && p.Parent != "" })
	if i < 0 {
		t.Fatalf("the recording has no restored timeline: %+v", want.Periods)
	}
	t.Run("timelines", func(t *testing.T) {
		if diff := cmp.Diff(want.Periods, periods(t, harness.Keelsonctl, in(timelinesDir))); diff != "" {
			t.Errorf("the periods differ (-want +got):\n%s", diff)
		}
		for at, data := range map[string][]string{"latest": want.Data, fmt.Sprint("rev:", want.Last): a.Data} {
			s := harness.New(t, harness.Keelson, harness.Options{})
			same(t, "the data at "+at, makeMember(t, s, "restore", in(timelinesDir), "--identity="+in(keyFile), "--at", at), data)
		}
	})
	t.Run("restored member goes on", func(t *testing.T) {
		s, location := recordedMember(t, harness.Keelson, dir, restoredDir, timelinesDir)
		s.Restart()
		same(t, "the data", data(t, s), want.Data)
		if got := passedRehearsal(t, s); got != want.Rehearsed {
			t.Errorf("the rehearsal was at %f, want %f", got, want.Rehearsed)
		}
		got := awaitArchived(t, harness.Keelsonctl, location, putConfigMap(t, s.Client(t), "mark", "upgraded"))
		if was := want.Periods[i]; got.Timeline != was.Timeline || got.Parent != was.Parent || got.Cause != was.Cause {
			t.Errorf("the member goes on in %+v, want %+v", got, was)
		}
	})
	t.Run("replaced member waits", func(t *testing.T) {
		s, _ := recordedMember(t, harness.Keelson, dir, stoppedDir, timelinesDir)
		runReplaced(t, s)
	})
	if r.atLeast(serviceSince) {
		return // its store says that it kept running: see checkService
	}
	t.Run("member that kept running starts", func(t *testing.T) {
		s, _ := recordedMember(t, harness.Keelson, dir, stoppedDir, timelinesDir)
		harness.WriteFile(t, servedPath(s.DataDir()), must(os.ReadFile(in(servedFile)))(t))
		s.Restart()
		if got := servesSince(t, s); !got.Equal(want.Since) {
			t.Errorf("the member serves since %s, want %s", got, want.Since)
		}
	})
}

// recordedMember returns a server for copies of a data directory and of a backup location of a recording.
func recordedMember(t *testing.T, kind harness.Kind, recording, dataDir, backups string) (s *harness.Server, location string) {
	t.Helper()
	in := func(name string) string { return filepath.Join(recording, name) }
	location = copyOf(t, in(backups))
	s = harness.New(t, kind, harness.Options{Name: dataDir, DataDir: copyOf(t, in(dataDir)), Args: backupFlags(t, location, in(keyFile))})
	return s, location
}

// runReplaced runs a member until it says that it waits for a successor.
func runReplaced(t *testing.T, s *harness.Server) {
	t.Helper()
	s.Run()
	await(t, "the reason to wait", func() bool { return strings.Contains(page(t, s.URL()+"/start"), "has taken the place") })
}

// copyOf returns a new directory with the files of another.
func copyOf(t *testing.T, dir string) string {
	t.Helper()
	copied := filepath.Join(t.TempDir(), filepath.Base(dir))
	run(t, "", "cp", "--recursive", dir, copied) // unlike os.CopyFS, cp keeps the holes in the WAL
	return copied
}
