// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tools

import (
	"os"
	"path/filepath"
)

// Prebuilt returns the path of a program that make has built before the first test, or nothing. Even a build that has
// nothing to do takes seconds, and each package would run one for each of its programs.
//
// The go command records that a test has looked at the file, and reuses no cached result after the file has changed.
func Prebuilt(name string) string {
	dir := os.Getenv("KEELSON_TEST_PROGRAMS")
	if dir == "" {
		return ""
	}
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}
