// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"slices"
	"testing"
	"time"
)

// TestNeedsBesideMerges asks again and again which snapshots the log needs, while a keeper merges its files.
func TestNeedsBesideMerges(t *testing.T) {
	t.Parallel()
	const keepAll = Retention(0)
	c := newCluster(t)
	for range 40 {
		c.snapshot()
		for range 3 {
			c.ship(mergeSpan / 3)
		}
	}
	c.ship(time.Hour)
	snapshots := c.contents().Snapshots
	merged := make(chan error, 1)
	go func() {
		_, err := c.keeper(keepAll).Tidy(t.Context())
		merged <- err
	}()
	for len(merged) == 0 {
		// Without a hole, the log is one period.
		needed, err := keepAll.Needs(t.Context(), c.place, snapshots)
		if err != nil || !slices.Equal(needed, []string{snapshots[0].Name}) {
			t.Errorf("the log needs %v (%v), want only the first snapshot", needed, err)
			break
		}
	}
	c.check(<-merged)
}
