// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"

	"keelson.io/keelson/test/agekey"
)

// swapFile replaces a file in one step, because other processes read it at any time.
func swapFile(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.WriteFile(path+".new", []byte(text), 0o600))
	must(t, os.Rename(path+".new", path))
}

// nextRevision writes through the first member, and returns the revision.
func (s *shipping) nextRevision() int64 {
	s.Helper()
	s.put(s.members[0], 0)
	return int64(s.puts) + 1
}

// TestStandbyTakesNewCredentials replaces the S3 keys of a follower that runs: in time, too late, and after its file
// was missing.
func TestStandbyTakesNewCredentials(t *testing.T) {
	t.Parallel()
	var valid atomic.Value
	valid.Store("first")
	s := startGated(t, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if !strings.Contains(r.Header.Get("Authorization"), fmt.Sprintf("=%s/", valid.Load())) {
			deny(w, "InvalidAccessKeyId")
			return
		}
		server.ServeHTTP(w, signer.SignV4(*r, "keelson", secret, "", "us-east-1")) // the server has only one user
	})
	s.bootstrap(1, s.direct())
	file := filepath.Join(t.TempDir(), "credentials")
	issue := func(id string) {
		swapFile(t, file, "[default]\naws_access_key_id = "+id+"\naws_secret_access_key = "+secret+"\n")
	}
	issue("first")
	s.after(nil)
	dir := filepath.Join(t.TempDir(), "standby")
	f := startFollower(t, func(verb string, args ...string) *exec.Cmd {
		return s.ctl(file, append([]string{"snapshot", verb, gatedPlace}, args...)...)
	}, dir, "--poll-interval=100ms")
	f.await("following", s.nextRevision())

	issue("second")
	valid.Store("second")
	f.await("following", s.nextRevision())

	valid.Store("third")
	f.await("failing", 0)
	refused(t, s.ctl(file, "snapshot", "promote", gatedPlace, "--data-dir="+dir), "Make the location accessible")
	issue("third")
	f.await("following", s.nextRevision())

	must(t, os.Remove(file))
	valid.Store("fourth")
	eventually(t, "the follower misses its file", func() bool { return strings.Contains(f.health().Problem, "no S3 credentials") })
	issue("fourth")
	f.await("following", s.nextRevision())
}

// TestStandbyTakesNewIdentity gives a follower that runs the private key for a log that it can no longer decrypt.
func TestStandbyTakesNewIdentity(t *testing.T) {
	t.Parallel()
	recipients := filepath.Join(t.TempDir(), "recipients")
	identities := filepath.Join(t.TempDir(), "identities")
	newKey := func() string {
		key, err := agekey.Generate()
		must(t, err)
		swapFile(t, recipients, key.Recipient().String())
		return key.String() + "\n"
	}
	old := newKey()
	swapFile(t, identities, old)
	s := startShipping(t, 1, "--snapshot-encrypt-to="+recipients)
	s.after(nil)
	place := &primary{T: t, dir: s.dir}
	f := place.follow(filepath.Join(t.TempDir(), "standby"), "--identity="+identities)
	f.await("following", s.nextRevision())

	next := newKey()
	revision := s.nextRevision()
	if h := f.await("failing", 0); h.Revision >= revision {
		t.Fatalf("without the key, the standby has revision %d: %+v", revision, h)
	}
	swapFile(t, identities, old+next)
	f.await("following", revision)
}
