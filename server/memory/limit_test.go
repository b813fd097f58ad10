// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/procfs"
)

func TestLowestLimitOfAllGroups(t *testing.T) {
	groups := []procfs.Cgroup{{Path: "/slice/unit"}, {HierarchyID: 4, Controllers: []string{"memory"}, Path: "/old"}}
	for _, test := range []struct {
		files map[string]string
		want  uint64
	}{
		{map[string]string{"slice/unit/memory.max": "max", "slice/unit/memory.high": "max"}, math.MaxUint64},
		{map[string]string{"slice/unit/memory.max": "max", "slice/unit/memory.high": "500"}, 500},
		{map[string]string{"slice/unit/memory.max": "400", "slice/unit/memory.high": "500"}, 400},
		{map[string]string{"slice/unit/memory.max": "400", "slice/unit/memory.high": "max", "slice/memory.high": "300"}, 300},
		{map[string]string{"memory.max": "900", "memory.high": "700", "slice/other/memory.high": "1"}, 700},
		{map[string]string{"memory/old/memory.limit_in_bytes": "800", "memory/memory.limit_in_bytes": "600"}, 600},
	} {
		mount := t.TempDir()
		for name, text := range test.files {
			path := filepath.Join(mount, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := groupLimit(mount, groups); got != test.want {
			t.Errorf("%v: a limit of %d, want %d", test.files, got, test.want)
		}
	}
}
