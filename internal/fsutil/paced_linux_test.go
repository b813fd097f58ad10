// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fsutil

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

func TestPacedWritesAll(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	want := bytes.Repeat([]byte("abc"), PieceBytes)
	w := Paced(f)
	for part := range slices.Chunk(want, 100_000) {
		if n, err := w.Write(part); n != len(part) || err != nil {
			t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
		}
	}
	got, err := os.ReadFile(f.Name())
	if err := errors.Join(err, f.Close()); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file has %d bytes that differ from the %d written: %v", len(got), len(want), err)
	}
}

// The kernel reports an error of the write-back only once, so the writer must pass it on. /dev/null refuses the call.
func TestPacedReportsWriteBack(t *testing.T) {
	f, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	w := Paced(f)
	if _, err := w.Write(make([]byte, PieceBytes-1)); err != nil {
		t.Errorf("less than a piece: %v", err)
	}
	if _, err := w.Write([]byte{0}); !errors.Is(err, syscall.ESPIPE) {
		t.Errorf("a whole piece: %v", err)
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
}
