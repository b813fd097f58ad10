// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"os"
	"path/filepath"
	"testing"

	"keelson.io/keelson/test/agekey"
	"keelson.io/keelson/test/harness"
)

// TestEncryptedBackups has a plain backup, and a newer one that is encrypted. No command takes the older one for want
// of a key.
func TestEncryptedBackups(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, harness.KeepNoSecrets)
	place := filepath.Join(t.TempDir(), "backups")
	file := filepath.Join(t.TempDir(), "key.txt")
	key, err := agekey.Generate()
	if err == nil {
		err = os.WriteFile(file, []byte(key.String()), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	public := key.Recipient().String()
	m.namespace("")
	secret := m.object("Secret", "pin", "", "a: MQ==")
	m.save(place)
	m.object("Secret", "pin", "", "a: Mg==")
	if _, errs, code := run(t, "snapshot", "save", place, m.endpoint, "--encrypt-to", public); code != 0 {
		t.Fatal(errs)
	}
	m.remove(secret)
	m.compact()
	const undelete = "undelete secret/pin -n attic --reveal "
	const want = "apiVersion: v1\ndata:\n  a: Mg==\nkind: Secret\nmetadata:\n  name: pin\n  namespace: attic\n"
	ask(t, "a member with backups", m.endpoint, []question{
		{undelete + "--fallback " + place, 1, "", "encrypted to " + public},
		{undelete + "--fallback " + place + " --identity " + file, 0, want, "backup"},
	})
	ask(t, "a snapshot", "--snapshot="+place+"/latest", []question{
		{"get secrets -n attic -o name", 1, "", "encrypted to " + public},
		{"get secrets -n attic -o name --identity " + file, 0, "secret/pin\n", ""},
	})
}
