// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestOfStore names the stores of two members in many ways. The second member has its stores on another disk.
func TestOfStore(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(
		os.MkdirAll("a/member/snap", 0o700), os.MkdirAll("b/member", 0o700), os.MkdirAll("disk", 0o700),
		os.WriteFile("a/member/snap/keelson.db", nil, 0o600), os.WriteFile("disk/keelson.db", nil, 0o600),
		os.WriteFile("a/member/snap/other.db", nil, 0o600), os.Symlink("../../disk", "b/member/snap"),
		os.Symlink("a/member/snap", "stores"), os.Symlink("stores/keelson.db", "to-a"), os.Symlink("to-a", "twice"),
		os.Symlink("b/member/snap/keelson.db", "to-b"), os.Symlink("loop", "loop"),
	)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"a/member/snap/keelson.db": "a", "stores/keelson.db": "a", "stores/../snap/keelson.db": "a", "to-a": "a", "twice": "a",
		"b/member/snap/keelson.db": "b", "to-b": "b",
		"a/member/snap/other.db": "", "disk/keelson.db": "", "loop": "", "missing": "",
	} {
		if d, ok := OfStore(path); d.Data != want || ok != (want != "") {
			t.Errorf("%s is of %q, want %q", path, d.Data, want)
		}
	}
	t.Chdir("a/member/snap")
	if d, ok := OfStore("keelson.db"); !ok || d.Data != filepath.FromSlash("../..") {
		t.Errorf("the store in the working directory is of %q", d.Data)
	}
}
