// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kube

import "testing"

func TestLaterMinor(t *testing.T) {
	for release, want := range map[string]bool{"v1.38.0": true, "v1.40.1+k3s1": true, "v1.37.9-eks-1": false, "v1.9.0": false, "": false} {
		if got := laterMinor(release, "v0.37.3"); got != want {
			t.Errorf("%q is later: %v, want %v", release, got, want)
		}
	}
}
