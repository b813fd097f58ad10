// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// TestSecondReleaseLeavesTheWALArchive lets the server and the tool of the second release prune a backup location that
// has a WAL archive.
func TestSecondReleaseLeavesTheWALArchive(t *testing.T) {
	t.Parallel()
	location := t.TempDir()
	tool := harness.Build(t, harness.SecondKeelsonctl)
	args := []string{"--snapshot-schedule=@every 1s", "--snapshot-retention=1", "--snapshot-dir=" + location}
	s := harness.Start(t, harness.Keelson, harness.Options{Args: append(args, "--snapshot-log-interval=100ms")})
	files := func(pattern string) []string { return must(filepath.Glob(filepath.Join(location, pattern)))(t) }
	writeUntil := func(what string, done func() bool) {
		c := s.Client(t)
		for deadline := time.Now().Add(time.Minute); !done(); must(c.Put(bounded(t), "key", what))(t) {
			if time.Now().After(deadline) {
				t.Fatal("no " + what)
			}
		}
	}
	writeUntil("log", func() bool { return len(files("log/[0-9a-f]*")) > 1 && len(files("*.json")) > 0 })
	s.Stop()
	log := files("log/*")
	first := files("*.json")[0]
	run(t, "", tool, "snapshot", "verify", strings.TrimSuffix(first, ".json"))

	become(t, s, harness.SecondKeelson).ReplaceArgs(args...).Restart()
	writeUntil("pruning", func() bool { return !slices.Contains(files("*.json"), first) })
	s.Stop()
	run(t, "", tool, "snapshot", "prune", location, "--keep=1")
	if left := files("log/*"); !slices.Equal(left, log) {
		t.Errorf("of the files %q, %q are left", log, left)
	}
}
