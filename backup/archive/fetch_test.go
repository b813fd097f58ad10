// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
)

func TestInvalidManifests(t *testing.T) {
	manifest := func(version int, format Format) []byte {
		return fmt.Appendf(nil, `{"name": "a", "version": %d, "format": %q}`, version, format)
	}
	if _, err := parseManifest("a", manifest(1, FormatNative)); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string][]byte{
		"no version":        manifest(0, FormatNative),
		"an unknown format": manifest(1, "other"),
		"too long":          append(manifest(1, FormatNative), bytes.Repeat([]byte(" "), maxManifestBytes)...),
	} {
		if _, err := parseManifest("a", text); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: got %v, want %v", name, err, ErrDamaged)
		}
	}
}

// The SHA-256 proves only that the bytes are those that were stored. They may have been wrong already.
func TestFetchChecksMoreThanTheStoredBytes(t *testing.T) {
	place := openDir(t)
	saved, err := Append(t.Context(), place, newFixture(t).file(FormatNative), origin(time.Now()), 0)
	if err != nil {
		t.Fatal(err)
	}
	larger := *saved
	larger.DatabaseSize++
	if err := larger.Fetch(t.Context(), place, filepath.Join(t.TempDir(), "db")); !errors.Is(err, ErrDamaged) {
		t.Errorf("a database that is shorter than its manifest says: %v", err)
	}

	path := filepath.Join(place.String(), saved.dataName())
	data, err := os.ReadFile(path)
	data = append(data, "no frame of zstd"...)
	if err := errors.Join(err, os.WriteFile(path, data, 0o600)); err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(data)
	saved.Size, saved.SHA256 = int64(len(data)), hex.EncodeToString(sum[:])
	if err := saved.Fetch(t.Context(), place, filepath.Join(t.TempDir(), "db")); !errors.Is(err, ErrDamaged) {
		t.Errorf("data that can't be decompressed to its end: %v", err)
	}
}

// openBare opens a database file that has no manifest.
func openBare(t *testing.T, path string) (*File, error) {
	t.Helper()
	place, err := Location{Dir: filepath.Dir(path)}.Open(t.Context(), clockwork.NewRealClock())
	if err != nil {
		t.Fatal(err)
	}
	source, err := FindObject(t.Context(), place, filepath.Base(path))
	if err != nil {
		t.Fatal(err)
	}
	return source.Open(t.Context(), OpenOptions{TempDir: t.TempDir()})
}

// changedFile writes a database file of the store, and changes it by SQL.
func (f *fixture) changedFile(script string) string {
	f.Helper()
	path := f.file(FormatNative)
	db, err := sql.Open("sqlite", path)
	if err != nil {
		f.Fatal(err)
	}
	_, err = db.ExecContext(f.Context(), script)
	if err := errors.Join(err, db.Close()); err != nil {
		f.Fatal(err)
	}
	return path
}

// A caller may use the file directly after Open, without Describe or Verify.
func TestOpenChecksFilesWithoutManifest(t *testing.T) {
	f := newFixture(t)
	f.fill()
	cut := f.file(FormatEtcd)
	if err := os.Truncate(cut, 3*4096); err != nil {
		t.Fatal(err)
	}
	for name, path := range map[string]string{
		"etcd's file without its last pages": cut,
		"a database without a row":           f.changedFile("DELETE FROM stored WHERE value = CAST('hello' AS BLOB)"),
	} {
		if _, err := openBare(t, path); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: got %v, want %v", name, err, ErrDamaged)
		}
	}
}

// Without the sum of the rows, only the meaning of a row shows that no member could load it.
func TestRowsThatNoMemberCanLoad(t *testing.T) {
	const deleteSum = "DELETE FROM setting WHERE name = 'content_sum'; "
	f := newFixture(t)
	if _, err := Survey(t.Context(), f.changedFile(deleteSum+"INSERT INTO member VALUES ('7', 0, '[]')")); !errors.Is(err, ErrDamaged) {
		t.Errorf("a malformed member: %v", err)
	}
	file, err := openBare(t, f.changedFile(deleteSum+"INSERT INTO auth_role VALUES ('r'); INSERT INTO auth_permission VALUES ('r', 0, 'SOME', x'00', x'')"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.Verify(t.Context())
	if err := errors.Join(err, file.Close()); !errors.Is(err, ErrDamaged) {
		t.Errorf("an unknown kind of permission: %v", err)
	}
}
