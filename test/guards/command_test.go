// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"keelson.io/keelson/test/harness"
)

// run runs a program in a directory and returns its standard output. A failure ends the test.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	return runWith(t, dir, nil, append([]string{program}, args...))
}

// runWith is run with further environment variables.
func runWith(t *testing.T, dir string, env, command []string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(harness.CleanEnviron(), env...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q in %q: %v\n%s%s", command, dir, err, out, &stderr)
	}
	return string(out)
}

func root(t *testing.T) string {
	t.Helper()
	dir, err := harness.Root()
	check(t, err)
	return dir
}

// write writes files below a directory, and returns the directory.
func write(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o700))
		check(t, os.WriteFile(path, []byte(text), 0o600))
	}
	return dir
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
