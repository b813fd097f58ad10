// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"testing"
)

// TestSpool covers that values come back, and that the disk has neither a name nor a byte of them.
func TestSpool(t *testing.T) {
	s := &Spool{dir: t.TempDir()}
	value := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "password %d", i), i%3*100_000) }
	var all []Spooled
	for i := range 30 {
		at, err := s.Put(value(i))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, at)
	}
	for i, at := range all {
		if got, err := s.Get(at); err != nil || !bytes.Equal(got, value(i)) {
			t.Errorf("value %d has %d bytes: %v", i, len(got), err)
		}
	}
	if names, err := os.ReadDir(s.dir); err != nil || len(names) > 0 {
		t.Errorf("the folder has %v: %v", names, err)
	}
	if file, err := io.ReadAll(s.file); err != nil || len(file) == 0 || bytes.Contains(file, []byte("password")) {
		t.Errorf("the file has %d bytes, or can be read: %v", len(file), err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
