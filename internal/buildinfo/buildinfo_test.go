// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestOrigin(t *testing.T) {
	const hash = "de05b9e6c1a2b3c4d5e6f708192a3b4c5d6e7f80"
	const committed = "2027-01-04T09:30:00Z"
	checkout := []debug.BuildSetting{{Key: "vcs.revision", Value: hash}, {Key: "vcs.time", Value: committed}}
	for name, test := range map[string]struct {
		version  string
		settings []debug.BuildSetting
		want     origin
	}{
		"a commit before any tag":     {"v0.0.0-20270104093000-de05b9e6c1a2", nil, origin{hash[:12], committed}},
		"a commit after a tag":        {"v0.5.1-0.20270104093000-de05b9e6c1a2", nil, origin{hash[:12], committed}},
		"a commit after a prerelease": {"v0.6.0-rc.1.0.20270104093000-de05b9e6c1a2", nil, origin{hash[:12], committed}},
		"a tag":                       {"v0.6.0", nil, origin{commit: "v0.6.0"}},
		"a checkout with changes":     {"v0.0.0-20270104093000-de05b9e6c1a2+dirty", checkout, origin{hash, committed}},
		"a checkout of a tag":         {"v0.6.0", checkout, origin{hash, committed}},
		"sources without git":         {"(devel)", nil, origin{}},
		"no module":                   {"", nil, origin{}},
	} {
		got := originOf(&debug.BuildInfo{Main: debug.Module{Version: test.version}, Settings: test.settings})
		if got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
