// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// RecordingPath returns the path of the archive with the files that a release has stored. "make record" writes it.
func RecordingPath(t testing.TB, commit string) string {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, "test", "guards", "testdata", "keelson-"+commit+".tar.zst")
}

// Recording returns a new directory with the files that a release has stored, which the test may change.
// test/guards/record_test.go describes them.
func Recording(t testing.TB, commit string) string {
	t.Helper()
	compressed, err := os.ReadFile(RecordingPath(t, commit))
	if err != nil {
		t.Fatalf("harness: %v", err)
	}
	archive, err := zstd.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatalf("harness: %v", err)
	}
	defer archive.Close()

	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "tar", "--extract", "--no-same-owner", "--touch", "--file=-")
	cmd.Dir = dir
	cmd.Stdin = archive
	if text, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("harness: unpack the recording of %s: %v\n%s", commit, err, text)
	}
	return dir
}
