// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"keelson.io/keelson/test/harness"
)

// What may become of stoppedDir.
const (
	continuedDir = "continued" // has had a leader beside restoredDir, and has the setting "beside"
	waitingDir   = "waiting"   // has started after restoredDir, and has keelson.rivals
	recoveredDir = "recovered" // has served after "keelsonctl recover"
)

// service is what a member tells its peers of its records of service.
type service struct {
	Since    time.Time
	Beside   []string
	Ends     map[string]uint64
	Recovery string
}

func serviceOf(t *testing.T, s *harness.Server) (told service) {
	t.Helper()
	servesSince(t, s)
	check(t, json.Unmarshal([]byte(page(t, s.PeerURL()+"/start")), &told))
	told.Since = told.Since.Truncate(time.Millisecond) // as keelson.served has it
	return told
}

func rivalsPath(dataDir string) string {
	return filepath.Join(dataDir, "member", "snap", "keelson.rivals")
}

// recordService adds those directories to a recording. Their backups lack the restored cluster, which they meet only
// as a peer.
func recordService(t *testing.T, dir string) map[string]service {
	t.Helper()
	keep := func(s *harness.Server, name string) {
		s.Stop()
		check(t, os.CopyFS(filepath.Join(dir, name), os.DirFS(s.DataDir())))
	}
	restored, _ := recordedMember(t, harness.PreviousKeelson, dir, restoredDir, timelinesDir)
	oldMember := func() *harness.Server {
		s, _ := recordedMember(t, harness.PreviousKeelson, dir, stoppedDir, locationDir)
		return s.WithArgs(fmt.Sprintf("--initial-cluster=%s=%s,%s=%s", s.Name(), s.PeerURL(), restored.Name(), restored.PeerURL()))
	}

	continued := oldMember()
	continued.Restart()
	restored.Restart()
	await(t, "the record of the successor", func() bool { return len(serviceOf(t, continued).Beside) > 0 })
	told := map[string]service{continuedDir: serviceOf(t, continued), restoredDir: serviceOf(t, restored)}
	keep(continued, continuedDir)

	waiting := oldMember()
	runReplaced(t, waiting)
	keep(waiting, waitingDir)
	restored.Stop()

	recovered, location := recordedMember(t, harness.PreviousKeelson, dir, stoppedDir, locationDir)
	recovered.Restart()
	// An only member needs no recovery, so it gets a peer that never starts.
	must(recovered.Client(t).MemberAdd(bounded(t), []string{"http://" + harness.Address(harness.FreePort(t))}))(t)
	recovered.Stop()
	run(t, "", harness.Build(t, harness.PreviousKeelsonctl), "recover", location, "--data-dir", recovered.DataDir())
	recovered.Restart()
	told[recoveredDir] = serviceOf(t, recovered)
	keep(recovered, recoveredDir)
	return told
}

// checkService changes none of the recording's files. No member has a peer, so each decides by its records.
func checkService(t *testing.T, dir string, a *answers) {
	want := a.Service
	if len(want[continuedDir].Beside) == 0 || len(want[restoredDir].Ends) == 0 || want[recoveredDir].Recovery == "" {
		t.Fatalf("the recording lacks a record of service: %+v", want)
	}
	// timelinesDir has the successor, for which continuedDir would wait without its record.
	for dataDir, backups := range map[string]string{continuedDir: timelinesDir, restoredDir: timelinesDir, recoveredDir: locationDir} {
		t.Run("service of "+dataDir, func(t *testing.T) {
			s, _ := recordedMember(t, harness.Keelson, dir, dataDir, backups)
			s.Restart()
			if diff := cmp.Diff(want[dataDir], serviceOf(t, s)); diff != "" {
				t.Errorf("the records differ (-want +got):\n%s", diff)
			}
		})
	}
	t.Run("rivals", func(t *testing.T) {
		s, _ := recordedMember(t, harness.Keelson, dir, waitingDir, locationDir)
		runReplaced(t, s)
		s.Stop()
		check(t, os.Remove(rivalsPath(s.DataDir()))) // shows that nothing else has made it wait
		s.Restart()
		same(t, "the data", data(t, s), a.Data)
	})
}
