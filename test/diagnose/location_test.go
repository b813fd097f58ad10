// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

func TestNoBackups(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{})
	if examined := examine(t, 0, at(server)...); !examined.has("snapshots", "warning", "no backups are scheduled") {
		t.Errorf("doctor has found %+v", examined.Findings)
	}
}

// TestSecretsInTheHistory sets secrets=0 on one member after the other.
func TestSecretsInTheHistory(t *testing.T) {
	t.Parallel()
	m := harness.StartMembers(t, harness.Keelson, 2, harness.Options{}, nil)
	for i, want := range [][2]string{{"ok", "keep old Secrets for 24h"}, {"warning", "not by " + m[0].Name()}, {"ok", "restored only from backups"}} {
		if examined := examine(t, 0, at(m[0])...); !examined.has("object history", want[0], want[1]) {
			t.Errorf("want %q, and doctor has found %+v", want, examined.Findings)
		}
		if i < len(m) {
			m[i].Stop()
			m[i].WithArgs(harness.KeepNoSecrets).Restart()
		}
	}
}

// TestLostMount lets a member go on with a copy of the shared directory, as after the loss of a mount.
func TestLostMount(t *testing.T) {
	t.Parallel()
	shared := t.TempDir()
	copied := filepath.Join(t.TempDir(), "copy")
	m := harness.StartMembers(t, harness.Keelson, 3, harness.Options{Args: storingLog(shared)}, nil)
	write(t, m[0])
	mustRun(t, "snapshot", "rehearse", shared)
	m[2].Stop()
	write(t, m[0])                                   // there is a leader again
	for os.CopyFS(copied, os.DirFS(shared)) != nil { // a file was renamed meanwhile
		if err := os.RemoveAll(copied); err != nil {
			t.Fatal(err)
		}
	}
	write(t, m[0])
	m[2].ReplaceArgs(storingLog(copied)...).Restart()
	examined := awaitDoctor(t, at(m...), "backup-location", "error", m[2].Name(), "do not share")
	if examined.find("stored-log", "ok") != "" || !strings.Contains(m[2].Log(), "does not see the leader's backups") {
		t.Errorf("doctor has found %+v, and the member has logged:\n%s", examined.Findings, m[2].Log())
	}
	if _, errs, code := run(t, "snapshot", "rehearse", copied); code == 0 || !strings.Contains(errs, "the rehearsal has failed: the members do not share") {
		t.Errorf("the rehearsal ends with %d: %s", code, errs)
	}
	if _, errs, code := run(t, "snapshot", "restore", copied, "--at", "latest", "--dry-run"); code == 0 || !strings.Contains(errs, "do not share") {
		t.Errorf("a restore ends with %d: %s", code, errs)
	}
	m[2].Stop()
	m[2].ReplaceArgs(storingLog(shared)...).Restart()
	awaitDoctor(t, at(m...), "backup-location", "ok", m[2].Name())
}

// TestBackupsEnd takes a member its backups, and then their flags. Each is an error until it is confirmed.
func TestBackupsEnd(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := harness.Start(t, harness.Keelson, harness.Options{Args: storingLog(dir)})
	write(t, server)
	awaitDoctor(t, at(server), "snapshots", "ok")
	server.Stop()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	server.Restart()
	write(t, server)
	awaitDoctor(t, at(server), "backup-location", "error", "has lost the snapshots")
	mustRun(t, "snapshot", "confirm", "--data-dir", server.DataDir())
	awaitDoctor(t, at(server), "snapshots", "ok")

	server.Stop()
	server.ReplaceArgs("--snapshot-schedule=", "--snapshot-dir=", "--snapshot-log-interval=0").Restart()
	examined := examine(t, 1, at(server)...)
	if !examined.has("backup-location", "error", "the backups have ended") || !strings.Contains(server.Log(), "the backups have ended") {
		t.Errorf("doctor has found %+v, and the member has logged:\n%s", examined.Findings, server.Log())
	}
	server.Stop()
	mustRun(t, "snapshot", "confirm", "--data-dir", server.DataDir())
	server.Restart()
	examine(t, 0, at(server)...)
}
