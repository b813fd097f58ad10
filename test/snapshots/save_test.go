// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"encoding/json"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/test/agekey"
	"keelson.io/keelson/test/harness"
)

func newRecipient(t *testing.T) string {
	t.Helper()
	key, err := agekey.Generate()
	must(t, err)
	return key.Recipient().String()
}

// wantSavedFor runs snapshot save, and checks the recipients of the snapshot.
func wantSavedFor(t *testing.T, save *exec.Cmd, want ...string) {
	t.Helper()
	save.Args = append(save.Args, "--output=json")
	out, err := save.Output()
	if err != nil {
		t.Fatalf("%s: %#v", save, err)
	}
	var m archive.Manifest
	must(t, json.Unmarshal(out, &m))
	if !slices.Equal(m.Recipients, want) {
		t.Errorf("%s has encrypted for %q, want %q", save, m.Recipients, want)
	}
}

func TestSaveBesideEncryptedBackups(t *testing.T) {
	recipient := newRecipient(t)
	s := startPrimary(t, "--snapshot-encrypt-to="+recipient)
	save := func(args ...string) *exec.Cmd {
		return s.command("save", append(args, "--endpoints="+s.member.Endpoint())...)
	}
	settings := filepath.Join(t.TempDir(), "settings")
	harness.WriteFile(t, settings, []byte("ETCD_SNAPSHOT_ENCRYPT_TO="+recipient))

	refused(t, save(), "--encrypt-to "+recipient)
	refused(t, save("--unencrypted", "--encrypt-to="+recipient), "Omit one of them")
	wantSavedFor(t, save("--settings="+settings), recipient)
	wantSavedFor(t, save("--unencrypted"))
	refused(t, save(), "would be stored in plain text") // the WAL archive is still encrypted

	s.member.Stop()
	s.member.ReplaceArgs("--snapshot-dir="+s.dir, "--snapshot-schedule=@every 1s").Restart()
	eventually(t, "the schedule has stored plain text, and so may a person", func() bool { return save().Run() == nil })
}

func TestSaveBesideEncryptedBackupsInS3(t *testing.T) {
	t.Parallel()
	var mayNotList atomic.Bool
	g := startGated(t, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if mayNotList.Load() && r.URL.Query().Has("prefix") {
			deny(w, "AccessDenied")
			return
		}
		server.ServeHTTP(w, r)
	})
	member := harness.Start(t, harness.Keelson, harness.Options{})
	save := func(args ...string) *exec.Cmd {
		return g.ctl(g.credentials, append([]string{"snapshot", "save", gatedPlace, "--endpoints=" + member.Endpoint()}, args...)...)
	}
	recipient := newRecipient(t)

	wantSavedFor(t, save())
	wantSavedFor(t, save())
	wantSavedFor(t, save("--encrypt-to="+recipient), recipient)
	refused(t, save(), "--encrypt-to "+recipient)
	mayNotList.Store(true)
	wantSavedFor(t, save())
}
