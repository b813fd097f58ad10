// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// PreviousRelease is the commit of the last release, 0.7.0. It is the only release whose programs the tests build. What
// the earlier ones have stored is in their recordings.
const PreviousRelease = "0e3d213b"

// Source returns a directory with the files of a release. Tests share it, and must not change it.
func Source(t testing.TB, release string) string {
	t.Helper()
	Long(t) // the quick tests compile no release
	dir, err := unpack(release)
	if err != nil {
		t.Fatalf("harness: %v", err)
	}
	return dir
}

// unpack writes the files of a release to the cache, unless they are there.
func unpack(release string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	// The checkouts share the directory, because the go command compiles files again that are in another place.
	cache, err := cacheDir("")
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "source-"+release)
	unlock, err := lockFile(dir + ".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	archive := dir + ".tar"
	partial := dir + ".partial"
	if text, err := exec.Command("git", "-c", "safe.directory="+root, "-C", root, "archive", "-o", archive, release).CombinedOutput(); err != nil {
		return "", fmt.Errorf("the commit %s is needed; in a shallow clone, run 'git fetch --unshallow': %w\n%s", release, err, text)
	}
	if err := os.MkdirAll(partial, 0o700); err != nil {
		return "", err
	}
	if text, err := exec.Command("tar", "-C", partial, "-xf", archive).CombinedOutput(); err != nil {
		return "", fmt.Errorf("unpack %s: %w\n%s", archive, err, text)
	}
	return dir, errors.Join(os.Remove(archive), os.Rename(partial, dir))
}
