// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"fmt"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestChecksumsAcrossReleases upgrades, downgrades, and upgrades again, with writes and compactions in each release.
// Each upgrade must give all rows a checksum, and neither release may take the other's rows or snapshots for corrupt.
func TestChecksumsAcrossReleases(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	s := harness.Start(t, harness.FourthKeelson, harness.Options{Args: []string{"--scrub-interval=300ms"}})
	for i, next := range []harness.Kind{harness.Keelson, harness.FourthKeelson, harness.Keelson, harness.Keelson} {
		fill(t, s.Client(t), fmt.Sprint("round", i))
		s.AwaitSharing(t)
		want := content(t, s)
		location := t.TempDir()
		upgrade := s.Kind() == harness.FourthKeelson
		run(t, "", harness.Build(t, toolOf[s.Kind()]), "snapshot", "save", location, "--format", "native", "--endpoints", s.Endpoint())
		same(t, "the restored data", restore(t, next, location+"/latest"), data(t, s))
		s.Stop()
		before := len(s.Log())
		s.Become(next).Restart()
		said := func(text string) bool { return strings.Contains(s.Log()[before:], text) }
		await(t, "a scrub", func() bool { return said("the scrub has found no damage") })
		if added := said("all rows of the store have a checksum"); added != upgrade {
			t.Errorf("start %d, of %s: checksums were added: %v", i, next, added)
		}
		same(t, fmt.Sprint("the content in ", next), content(t, s), want)
	}
}
