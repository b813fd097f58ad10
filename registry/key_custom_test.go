// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"strings"
	"testing"
)

// TestParseCustomResourcesNamedLikeBuiltins gives plurals, namespaces and objects the names of storage prefixes.
func TestParseCustomResourcesNamedLikeBuiltins(t *testing.T) {
	for storage := range builtins {
		first, second, _ := strings.Cut(storage+"/x", "/")
		second = strings.TrimSuffix(second, "/x")
		for _, prefix := range []string{"/registry", "/kubernetes.io"} {
			for _, want := range []Key{
				{prefix, "stable.example.com", "crontabs", first, second},
				{prefix, "stable.example.com", "crontabs", "", first},
				{prefix, "stable.example.com", first, "", second},
				{prefix, "stable.example.com", first, first, second},
			} {
				if got, ok := Parse(want.String()); !ok || got != want {
					t.Errorf("Parse(%q) = %+v, %v", want.String(), got, ok)
				}
			}
		}
	}
}
