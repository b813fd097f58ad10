// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

const (
	readerWarning = "holds checkpoints back"
	readerMetric  = "keelson_store_checkpoints_held"
)

func TestReaderOfDataDirectoryIsReported(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	s := harness.Start(t, harness.Keelson, harness.Options{})
	wantNoReaderReported(t, s)
	wantReaderReported(t, s)
}

// TestRestartReportsNoReader restarts a member that has a record of its backups to read.
func TestRestartReportsNoReader(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	s := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--snapshot-schedule=@every 1s", "--snapshot-dir=" + t.TempDir()}})
	wantSoon(t, "the record of the backups", func() error {
		_, err := os.Stat(filepath.Join(filepath.Dir(databasePath(s)), "keelson.backups"))
		return err
	})
	s.Stop()
	s.Restart()
	wantNoReaderReported(t, s)
}

// TestReceivedSnapshotReportsNoReader lets a member install a snapshot, for which it reads the files of both stores.
func TestReceivedSnapshotReportsNoReader(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	for _, kind := range []harness.Kind{harness.Keelson, harness.Etcd} {
		t.Run(fmt.Sprint("from ", kind), func(t *testing.T) {
			t.Parallel()
			args := slices.Concat(harness.Patient, []string{"--snapshot-count=10", "--snapshot-catchup-entries=1"})
			members := harness.StartMixed(t, []harness.Kind{harness.Keelson, kind, kind}, harness.Options{Args: args}, nil)
			away, leader := members[0], members[1]
			ctx, cancel := context.WithTimeout(t.Context(), healTimeout)
			defer cancel()
			moveLeadership(ctx, t, members, leader)
			away.Kill()
			putPods(ctx, t, leader, 300)
			away.Restart()
			awaitSaid(t, away, "restored the state machine from a snapshot")
			wantNoReaderReported(t, away)
			wantReaderReported(t, away)
		})
	}
}

func wantNoReaderReported(t *testing.T, s *harness.Server) {
	t.Helper()
	if !strings.Contains(mustAnswer(t, s.URL()+"/metrics"), "\n"+readerMetric+" 0\n") {
		t.Errorf("%s is not 0", readerMetric)
	}
	if strings.Contains(s.Log(), readerWarning) {
		t.Errorf("%s says %q", s.Name(), readerWarning)
	}
}

// wantReaderReported keeps the database open until the member reports that.
func wantReaderReported(t *testing.T, s *harness.Server) {
	t.Helper()
	file, err := os.Open(databasePath(s))
	if err != nil {
		t.Fatal(err)
	}
	awaitMetric(t, s, readerMetric+" 1")
	awaitSaid(t, s, readerWarning)
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	awaitMetric(t, s, readerMetric+" 0")
}
