// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io"
	"os"
	"strings"
	"testing"
)

// runWear runs -wear for a moment, and checks that no file and no mount is left. Without root, it checks the refusal
// and skips the rest of the test.
func runWear(t *testing.T, peers string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	cfg, err := parse([]string{"-wear=500ms", "-dir=" + dir, "-peers=" + peers}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil && os.Geteuid() == 0 {
		t.Skip("no loop devices:", err)
	}
	var table strings.Builder
	runErr := run(t.Context(), cfg, &table, testWriter{t})
	if os.Geteuid() != 0 {
		if runErr == nil || !strings.Contains(runErr.Error(), "needs root") {
			t.Fatalf("without root: %v", runErr)
		}
		t.Skip(runErr)
	}
	checkNothingLeft(t, dir)
	return table.String(), runErr
}

func checkNothingLeft(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if mounts, err := os.ReadFile("/proc/self/mounts"); err != nil || strings.Contains(string(mounts), dir) {
		t.Errorf("the mounts, with %v:\n%s", err, mounts)
	}
}

func TestWear(t *testing.T) {
	t.Parallel()
	table, err := runWear(t, "etcd,floor,keelson")
	if err != nil {
		t.Fatal(err)
	}
	for _, rate := range []string{"2.5", "0.3"} {
		for _, name := range []string{"etcd", "floor", "keelson", "keelson " + batchFlag} {
			if line := "| " + rate + " | " + name + " | "; !strings.Contains(table, line) || strings.Contains(table, line+"0.00 ") {
				t.Errorf("no bytes of %s at %s writes a second:\n%s", name, rate, table)
			}
		}
	}
}

// TestWearCleansUp has a server fail while another one runs.
func TestWearCleansUp(t *testing.T) {
	t.Parallel()
	if _, err := runWear(t, "floor,broken=/bin/false"); err == nil || !strings.Contains(err.Error(), "broken: ") {
		t.Errorf("a server that does not start: %v", err)
	}
}
