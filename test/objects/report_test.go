// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objects

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// says wants the exit code 0, and texts in either output. A text after "!" must be missing.
func (m mistakes) says(line string, wants ...string) {
	m.Helper()
	out, errs, code := run(m.T, append(strings.Fields(line), m.endpoint)...)
	for _, want := range wants {
		if text, unwanted := strings.CutPrefix(want, "!"); code != 0 || strings.Contains(plain(out+errs), text) == unwanted {
			m.Errorf("keelsonctl %s: exit code %d, want %q\n%s%s", line, code, want, out, errs)
		}
	}
}

func TestObjectsElsewhere(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	m.namespace("")
	named := []string{"/openshift.io/routes/attic/web", "/registry/wardle.example.com/flunders/attic/a", "/second/configmaps/attic/b"}
	all := append([]string{"/second/configmaps/cellar/c", "/second/events/attic/d"}, named...)
	for _, key := range all {
		m.write(key, `{"apiVersion":"v1","kind":"Thing","metadata":{"name":"far","namespace":"attic"}}`)
	}
	all = append(all, m.object("ConfigMap", "settings", "", ""))
	m.says("revert -n attic --to rev:8", "!warning")
	location := t.TempDir()
	m.save(location)
	m.namespace(`, deletionTimestamp: "2026-12-19T13:00:00Z"`)
	for _, key := range append(all, attic) {
		m.remove(key)
	}
	m.compact()
	for _, line := range []string{
		"undelete ns/attic", "undelete -n attic --since rev:8", "revert -n attic --to rev:8", "undelete ns/attic --snapshot " + location + "/latest",
	} {
		m.says(line, "such as "+strings.Join(named, ", ")+". ")
	}
	m.says("undelete cm/settings -n attic", "!such as")
	m.says("undelete configmaps -n attic --prefix /second", "name: far")
	m.says("undelete flunders.wardle.example.com -n attic", "name: far")
}

func TestHintKeepsFlags(t *testing.T) {
	t.Parallel()
	m := startMistakes(t, "--bcrypt-cost=4")
	m.namespace("")
	var keys []string
	for _, name := range []string{"early", "unwanted"} {
		keys = append(keys, m.object("ConfigMap", name, "", ""))
	}
	for _, key := range keys {
		m.remove(key)
	}
	m.namespace(`, deletionTimestamp: "2026-12-19T13:00:00Z"`)
	m.remove(attic)
	_, errAdd := m.client.UserAdd(t.Context(), "root", "sesame")
	_, errGrant := m.client.UserGrantRole(t.Context(), "root", "root")
	_, errEnable := m.client.AuthEnable(t.Context())
	if err := errors.Join(errAdd, errGrant, errEnable); err != nil {
		t.Fatal(err)
	}
	want := `"keelsonctl undelete namespaces/attic --since rev:4 --until rev:8 -n attic --dry-run --exclude=cm/unwanted --context=prod --prefix=/registry`
	for _, user := range []string{"root:sesame", "root --password sesame"} {
		m.says("undelete ns/attic --exclude cm/unwanted --context prod --prefix /registry --user "+user,
			want, m.endpoint, "--user=root", "!sesame", "are not restored: configmaps/early. ")
	}
}

// TestKeysOfSeveralFiles has two keys of one name. With them, check must still tell which Secrets are encrypted.
func TestKeysOfSeveralFiles(t *testing.T) {
	t.Parallel()
	m := startMistakes(t)
	open := m.object("Secret", "open", "", "")
	m.says("check", "secrets 1 not encrypted")
	flags := ""
	for _, name := range []string{"a", "b"} {
		secret := []byte(strings.Repeat(name, 32))
		file := filepath.Join(t.TempDir(), "keys,"+name)
		flags += " --encryption-config " + file
		harness.WriteFile(t, file, fmt.Appendf(nil, "{kind: EncryptionConfiguration, resources: [{providers: [{aesgcm: {keys: [{name: k, secret: %s}]}}]}]}",
			base64.StdEncoding.EncodeToString(secret)))
		block, errBlock := aes.NewCipher(secret)
		gcm, err := cipher.NewGCMWithRandomNonce(block)
		if err = errors.Join(errBlock, err); err != nil {
			t.Fatal(err)
		}
		key := "/registry/secrets/attic/" + name
		value := `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"` + name + `"}}`
		m.write(key, "k8s:enc:aesgcm:v1:k:"+string(gcm.Seal(nil, nil, []byte(value), []byte(key))))
	}
	m.says("get secrets -n attic -o yaml"+flags, "name: a", "name: b")
	m.says("check"+flags, "secrets 1 not encrypted "+open)
	m.remove(open)
	m.says("check"+flags, `secrets 2 encrypted by aesgcm with the key "k"`)
}
