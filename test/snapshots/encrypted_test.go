// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/test/agekey"
)

// TestEncryptedShipping replaces the key of a member that runs. The new key alone reads the next snapshot and all of
// the log after it, and no file is plain.
func TestEncryptedShipping(t *testing.T) {
	t.Parallel()
	recipients := filepath.Join(t.TempDir(), "recipients")
	newKey := func() *archive.Identities {
		key, err := agekey.Generate()
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "key")
		written := errors.Join(os.WriteFile(file, []byte(key.String()), 0o600),
			os.WriteFile(file+".pub", []byte(key.Recipient().String()), 0o600), os.Rename(file+".pub", recipients))
		identities, err := archive.ReadIdentities(file)
		if err := errors.Join(written, err); err != nil {
			t.Fatal(err)
		}
		return identities
	}
	old := newKey()
	s := startShipping(t, 1, "--snapshot-encrypt-to="+recipients)
	readWith := func(key *archive.Identities) {
		var err error
		if s.place, err = (archive.Location{Dir: s.dir, Identities: key}).Open(t.Context(), clockwork.NewRealClock()); err != nil {
			t.Fatal(err)
		}
	}
	member := s.members[0]
	first := s.after(nil)
	readWith(old)
	s.await(first, s.put(member, 0))

	readWith(newKey())
	before := s.survey().Files.End().Last()
	s.put(member, 0)
	eventually(t, "the next file", func() bool { return s.survey().Files.End().Last() > before })
	sealed, err := os.ReadFile(filepath.Join(s.dir, archive.LogFolder, s.survey().Files.End().Name()))
	if err == nil {
		_, err = archive.Unseal(s.place)(bytes.NewReader(sealed))
	}
	if err != nil {
		t.Errorf("the first file after the change: %v", err)
	}
	member.Stop() // the schedule would notice the new key only after a minute
	member.Restart()
	second := s.after(first)
	s.await(second, s.put(member, 0))
	if err := s.verify(second); err != nil {
		t.Errorf("with the new key: %v", err)
	}
	if _, _, err := s.replay(first); !errors.Is(err, archive.ErrNoKey) {
		t.Errorf("the new key and the old log: %v", err)
	}
	member.Stop()
	for _, pattern := range []string{"*.db*", "log/*.log*"} {
		files, _ := filepath.Glob(filepath.Join(s.dir, pattern)) // the pattern is valid
		for _, file := range files {
			if data, err := os.ReadFile(file); !bytes.HasPrefix(data, []byte("age-encryption.org/")) {
				t.Errorf("%s is not encrypted: %v", file, err)
			}
		}
	}
}
