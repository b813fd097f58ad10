// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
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
	if err := extract(tar.NewReader(archive), dir); err != nil {
		t.Fatalf("harness: unpack the recording of %s: %v", commit, err)
	}
	return dir
}

// extract writes the directories and files of an archive to dir.
func extract(archive *tar.Reader, dir string) error {
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		path := filepath.Join(dir, header.Name)
		if header.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, header.FileInfo().Mode())
		} else {
			err = writeSparse(path, header, archive)
		}
		if err != nil {
			return err
		}
	}
}

// writeSparse leaves holes for the zeros in a file. A recording has up to 700 MB of them, at the ends of its WAL
// segments.
func writeSparse(path string, header *tar.Header, content io.Reader) (err error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, header.FileInfo().Mode())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	const blockBytes = 64 << 10
	buffer := make([]byte, blockBytes)
	zeros := make([]byte, blockBytes)
	for offset := int64(0); offset < header.Size; offset += blockBytes {
		block := buffer[:min(blockBytes, header.Size-offset)]
		if _, err := io.ReadFull(content, block); err != nil {
			return err
		}
		if bytes.HasPrefix(zeros, block) {
			continue
		}
		if _, err := file.WriteAt(block, offset); err != nil {
			return err
		}
	}
	return file.Truncate(header.Size)
}
