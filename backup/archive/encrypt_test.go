// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/test/agekey"
)

// ageKey is a key, and a file of it.
type ageKey struct{ private, public, file string }

func newAgeKey(t *testing.T) ageKey {
	t.Helper()
	key, err := agekey.Generate()
	noError(t, err)
	k := ageKey{key.String(), key.Recipient().String(), filepath.Join(t.TempDir(), "key.txt")}
	noError(t, os.WriteFile(k.file, []byte("# public key: "+k.public+"\n"+k.private+"\n"), 0o600))
	return k
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// keyed opens a folder with recipients and with files of identities.
func keyed(t *testing.T, dir, to string, files ...string) Place {
	t.Helper()
	identities, err := ReadIdentities(files...)
	noError(t, err)
	place, err := Location{Dir: dir, EncryptTo: to, Identities: identities}.Open(t.Context(), clockwork.NewRealClock())
	noError(t, err)
	return place
}

func TestEncryptedSnapshot(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	anna := newAgeKey(t)
	ben := newAgeKey(t)
	otherKey := newAgeKey(t)
	f.fill()
	list := filepath.Join(t.TempDir(), "age1.txt")
	noError(t, os.WriteFile(list, []byte(ben.public+"\r\n"), 0o600))
	for _, format := range []Format{FormatEtcd, FormatNative} {
		dir, temp := t.TempDir(), t.TempDir()
		m, err := Append(t.Context(), keyed(t, dir, anna.public+", "+list), f.file(format), origin(time.Now()), 0)
		noError(t, err)
		// Earlier releases remove data with other suffixes, and would take a manifest of version 1 for theirs.
		path := filepath.Join(dir, m.Name+format.suffix())
		data, err := os.ReadFile(path)
		if err != nil || m.Version != 2 || kindOf(data) != kindAge || bytes.Contains(data, []byte("/registry/")) {
			t.Fatalf("%s: version %d, %.30q, %v", format, m.Version, data, err)
		}
		noError(t, os.WriteFile(filepath.Join(dir, "copy"), data, 0o600))
		for _, name := range []string{m.Name, m.dataName(), "copy"} {
			for _, files := range [][]string{{anna.file}, {otherKey.file, ben.file}} {
				found, err := verifiedWith(t, keyed(t, dir, "", files...), name, temp)
				if err != nil || found.HashKV != m.HashKV {
					t.Errorf("%s, %s: %v", format, name, err)
				}
			}
			for want, files := range map[string][]string{"Pass the private key": nil, otherKey.public: {otherKey.file}} {
				_, err := verifiedWith(t, keyed(t, dir, "", files...), name, temp)
				text := fmt.Sprint(err)
				if !errors.Is(err, ErrNoKey) || errors.Is(err, ErrDamaged) || !strings.Contains(text, want) {
					t.Errorf("%s, %s, with %v: %v", format, name, files, err)
				}
				namesRecipients := strings.Contains(text, anna.public) && strings.Contains(text, ben.public)
				if name != "copy" && !namesRecipients {
					t.Errorf("%s, %s, with %v: %v", format, name, files, err)
				}
			}
		}
		if tool, err := exec.LookPath("age"); err == nil {
			plain, err := exec.CommandContext(t.Context(), tool, "-d", "-i", ben.file, path).Output()
			noError(t, errors.Join(err, os.WriteFile(path, plain, 0o600)))
			if found, err := verifiedWith(t, keyed(t, dir, ""), m.Name, temp); err != nil || found.HashKV != m.HashKV {
				t.Errorf("%s, decrypted by age: %v", format, err)
			}
		} else {
			t.Log("age is not in PATH")
		}
		changed := func(at int) []byte { return slices.Concat(data[:at], []byte{data[at] ^ 1}, data[at+1:]) }
		for i, bad := range [][]byte{changed(len(data) - 1), changed(len(data) / 2), data[:len(data)-1], data[:100], append(slices.Clone(data), 0)} {
			noError(t, errors.Join(os.WriteFile(path, bad, 0o600), os.WriteFile(filepath.Join(dir, "copy"), bad, 0o600)))
			_, named := verifiedWith(t, keyed(t, dir, "", anna.file), m.Name, temp)
			_, copied := verifiedWith(t, keyed(t, dir, "", anna.file), "copy", temp)
			for _, err := range []error{named, copied, m.ReadBack(t.Context(), keyed(t, dir, ""))} {
				if !errors.Is(err, ErrDamaged) {
					t.Errorf("%s, damage %d: %v", format, i, err)
				}
			}
		}
		if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
			t.Errorf("temporary files: %v, %v", left, err)
		}
	}
}

// verifiedWith reads a snapshot, and checks that its temporary files are private.
func verifiedWith(t *testing.T, place Place, name, temp string) (*Manifest, error) {
	t.Helper()
	s, err := Find(t.Context(), place, name)
	noError(t, err)
	f, err := s.Open(t.Context(), OpenOptions{TempDir: temp})
	if err != nil {
		return nil, err
	}
	for _, path := range []string{f.Path, filepath.Dir(f.Path)} {
		info, err := os.Stat(path)
		if err != nil {
			t.Error(err)
			continue
		}
		if strings.HasPrefix(path, temp) && info.Mode()&0o077 != 0 {
			t.Errorf("%s is not private: %v", path, info.Mode())
		}
	}
	m, err := f.Verify(t.Context())
	return m, errors.Join(err, f.Close())
}

// TestMembersNeedNoPrivateKey sets, changes and drops the recipients of one store, and then brings another store.
func TestMembersNeedNoPrivateKey(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	other := newFixture(t)
	dir := t.TempDir()
	anna := newAgeKey(t)
	ben := newAgeKey(t)
	f.fill()
	for i := range 100 {
		other.put(fmt.Sprint("/registry/pods/other/", i), "another store")
	}
	otherFile := other.file(FormatNative)
	at := time.Now().Add(-time.Hour)
	var last *Manifest
	for _, to := range []string{"", anna.public, ben.public + "," + anna.public, ""} {
		place := keyed(t, dir, to)
		if last != nil && last.EncryptedAsIn(place) {
			t.Errorf("the change to %q is not noticed", to)
		}
		f.put("step", to)
		at = at.Add(time.Minute)
		m, err := Append(t.Context(), place, f.file(FormatNative), origin(at), 0)
		noError(t, err)
		wrongVersion := to == "" && m.Version != 1
		wrongDescent := last != nil && m.descent(last) != proved
		if !m.EncryptedAsIn(place) || wrongVersion || wrongDescent {
			t.Errorf("to %q: %+v", to, m)
		}
		if to != "" && slices.ContainsFunc(m.Lineage.Writes, func(m mark) bool { return m.Sum > 0xff }) {
			t.Errorf("the manifest has the sums of rows: %v", m.Lineage)
		}
		if _, err := Append(t.Context(), place, otherFile, origin(at.Add(time.Second)), 0); !errors.Is(err, ErrOtherStore) {
			t.Errorf("another store, to %q: %v", to, err)
		}
		options := PruneOptions{ClusterID: m.ClusterID, Policy: Policy{Last: 1}, Clock: clockwork.NewRealClock()}
		removed, _, err := Prune(t.Context(), place, options)
		wrongCount := last != nil && len(removed) != 1
		if err != nil || wrongCount {
			t.Errorf("to %q: pruned %v, %v", to, removed, err)
		}
		last = m
	}
}

// TestWrappedPlaceEncrypts stores through a wrapper that knows nothing of the keys.
func TestWrappedPlaceEncrypts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	place := keyed(t, dir, newAgeKey(t).public)
	wrapped := place.With(struct{ Backend }{place})
	m, err := Append(t.Context(), wrapped, newFixture(t).file(FormatEtcd), origin(time.Now()), 0)
	noError(t, err)
	data, err := os.ReadFile(filepath.Join(dir, m.dataName()))
	noError(t, err)
	if kindOf(data) != kindAge {
		t.Errorf("the stored snapshot is %s", kindOf(data))
	}
	if Seal(LogOf(wrapped)) == nil {
		t.Error("the WAL archive would not be encrypted")
	}
}

func TestSeal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	anna := newAgeKey(t)
	ben := newAgeKey(t)
	if Seal(keyed(t, dir, "", anna.file)) != nil {
		t.Error("a place without recipients has a seal")
	}
	place := keyed(t, dir, anna.public)
	sealed := new(bytes.Buffer)
	_, err := Append(t.Context(), place, newFixture(t).file(FormatNative), origin(time.Now()), 0)
	noError(t, err)
	w, err := Seal(place)(sealed)
	noError(t, err)
	_, err = io.WriteString(w, "entries")
	noError(t, errors.Join(err, w.Close()))
	if _, err := Unseal(keyed(t, dir, "", ben.file))(bytes.NewReader(sealed.Bytes())); !errors.Is(err, ErrNoKey) || !strings.Contains(err.Error(), anna.public) {
		t.Errorf("a wrong key: %v", err)
	}
	r, err := Unseal(keyed(t, dir, "", anna.file))(sealed)
	noError(t, err)
	if text, err := io.ReadAll(r); err != nil || string(text) != "entries" {
		t.Errorf("%q, %v", text, err)
	}
}

func TestWrongKeysAreRefusedUnseen(t *testing.T) {
	t.Parallel()
	k := newAgeKey(t)
	refused := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(strings.ToUpper(err.Error()), k.private[20:30]) {
			t.Errorf("want %q: %v", want, err)
		}
	}
	for to, want := range map[string]string{
		k.private: "private key", k.public + "," + strings.ToLower(k.private): "private key", k.file: "private key",
		k.public[:60]: "truncated", " , ": "neither a public key nor a file",
		k.file + ".pub": "no such file", os.DevNull: "no age public key",
	} {
		_, err := Location{Dir: t.TempDir(), EncryptTo: to}.Open(t.Context(), clockwork.NewRealClock())
		refused(err, want)
	}
	for path, want := range map[string]string{k.private: "passed directly", "/dev/zero": "not a key file", t.TempDir(): "directory"} {
		_, err := ReadIdentities(path)
		refused(err, want)
	}
}
