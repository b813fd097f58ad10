// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/etcdapi/objectspb"
)

func TestMemoryLimit(t *testing.T) {
	of := func(resource string, objects, size int64) []*objectspb.Usage {
		return []*objectspb.Usage{{Resource: resource, Objects: objects, Bytes: objects * size}}
	}
	for name, c := range map[string]struct {
		usages []*objectspb.Usage
		needed uint64
		says   string
	}{
		"empty":         {nil, 300e6, "of 0 objects"},
		"one object":    {of("secrets", 1, 0), 300_001_000, "this store of 1 object"},
		"one page":      {of("secrets", 4000, 100e3), 904e6, "381 MiB of secrets"},
		"several pages": {of("secrets", 50_000, 100e3), 1850e6, "954 MiB of secrets"},
		"large objects among small ones": {
			slices.Concat(of("secrets", 25_000, 1e3), of("secrets", 4000, 100e3), of("secrets", 21_000, 1e3)), 959e6, "387 MiB of secrets",
		},
		"two resources": {slices.Concat(of("pods", 5000, 20e3), of("secrets", 5000, 10e3)), 460e6, "95 MiB of pods"},
		"foreign keys":  {of("other", 1000, 1e6), 301e6, "of 1,000 objects"},
	} {
		var needs memoryNeeds
		for _, u := range c.usages {
			needs.add(u)
		}
		if found := needs.examine("a", c.needed); len(found) > 0 {
			t.Errorf("%s: the manual's limit gets %v", name, found)
		}
		if found := needs.examine("a", c.needed-1); len(found) != 1 || !strings.Contains(found[0].Text, c.says) ||
			strings.Contains(found[0].Text, " 1 objects") {
			t.Errorf("%s: a lower limit gets %v, want %q", name, found, c.says)
		}
	}
}

func TestMemoryAdviceDependsOnKubernetesVersion(t *testing.T) {
	var needs memoryNeeds
	needs.add(&objectspb.Usage{Resource: "secrets", Objects: 4000, Bytes: 400e6})
	found := needs.examine("a", 500e6)
	if len(found) != 1 {
		t.Fatalf("got %v, want one warning", found)
	}
	for _, want := range []string{"every 5 to 7.5 minutes", "at least 863 MiB", "1.37 or later", "290 MiB is enough"} {
		if !strings.Contains(found[0].Text+found[0].Do, want) {
			t.Errorf("%v does not say %q", found[0], want)
		}
	}
}
