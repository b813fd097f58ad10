// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import "testing"

func TestTimelineID(t *testing.T) {
	for text, want := range map[string]ID{"9f3a": 0x9f3a, "": 0, "none": 0, "10000000000000000": 0} {
		if got := TimelineID(text); got != want {
			t.Errorf("%q is the timeline %s, want %s", text, got, want)
		}
	}
}

// TestDerivedIDStays pins the result, because the members of one cluster may be restored by different releases.
func TestDerivedIDStays(t *testing.T) {
	const want ID = 0x0f6ddc0eca32097e // the first bytes of the SHA-256 of the id and the content
	if got := ID(0xcdf818194e3a8c32).Derive([]byte("content")); got != want {
		t.Errorf("the id is %s, want %s", got, want)
	}
}
