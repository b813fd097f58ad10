// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"crypto/sha256"
	"errors"
	"os"
	"testing"
	"time"
)

// TestFileChangesAfterItsCheck flips a bit of a downloaded snapshot after its hash was checked. The stored file must
// not get a new hash that hides the change.
func TestFileChangesAfterItsCheck(t *testing.T) {
	f := newFixture(t)
	f.fill()
	for _, format := range []Format{FormatEtcd, FormatNative} {
		path, place := f.file(format), openDir(t)
		must(t, os.Mkdir(place.String(), 0o700))
		data := readFile(t, path)
		sum := sha256.Sum256(data)
		data = append(data, sum[:]...)
		must(t, os.WriteFile(path, data, 0o600))
		_, err := save(t.Context(), place, path, origin(time.Now()), func(*Manifest) error {
			data[len(data)/2] ^= 1
			return os.WriteFile(path, data, 0o600)
		})
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: the snapshot ends with %v", format, err)
		}
		if left := filesOf(t, place); len(left) > 0 {
			t.Errorf("%s: %v is left", format, left)
		}
	}
}
