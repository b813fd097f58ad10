// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/test/harness"
)

// TestSecondReleasePrunesNewerSnapshots lets the schedule of the second release prune native snapshots that it can't
// read. It must remove only those that the retention does not keep.
func TestSecondReleasePrunesNewerSnapshots(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	const keep = 8
	location := t.TempDir()
	tool := harness.Build(t, harness.Keelsonctl)
	s := harness.Start(t, harness.Keelson, harness.Options{})
	s.PutSimilar(t, 20, harness.SharingBytes)
	for range keep {
		run(t, "", tool, "snapshot", "save", location, "--format=native", "--endpoints", s.Endpoint())
	}
	manifests := func() []string { return must(filepath.Glob(filepath.Join(location, "*.json")))(t) }
	saved := manifests()
	s.Stop()

	become(t, s, harness.SecondKeelson).WithArgs("--snapshot-schedule=@every 1s", "--snapshot-format=native",
		fmt.Sprint("--snapshot-retention=", keep), "--snapshot-dir="+location).Restart()
	c := s.Client(t)
	for deadline := time.Now().Add(time.Minute); slices.Contains(manifests(), saved[0]); must(c.Put(bounded(t), "key", ""))(t) {
		if time.Now().After(deadline) {
			t.Fatal("nothing is pruned")
		}
	}
	s.Stop()
	left := manifests()
	if len(left) < keep || !slices.Contains(left, saved[keep-1]) {
		t.Fatalf("%q are left, and the newer release has saved %q", left, saved)
	}
	for _, manifest := range left {
		run(t, "", tool, "snapshot", "verify", strings.TrimSuffix(manifest, ".json"))
	}
}
