// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"os"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap/zaptest"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
)

// TestSeenClustersAreSaved checks that a new competing cluster is saved at once, and its later writes soon.
func TestSeenClustersAreSaved(t *testing.T) {
	clock := clockwork.NewFakeClock()
	m := &Member{Options: Options{Settings: Settings{Dir: datadir.New(t.TempDir(), "")}, Clock: clock, Logger: zaptest.NewLogger(t)}}
	if err := os.MkdirAll(m.Dir.Snap(), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		after time.Duration
		seen  catalog.Side
		want  int64
	}{
		{0, catalog.Side{ID: 1, Revision: 10}, 10},
		{askAgain, catalog.Side{ID: 1, Revision: 11}, 10},
		{reportEvery, catalog.Side{ID: 1, Revision: 11}, 11},
		{askAgain, catalog.Side{ID: 2, Revision: 5}, 5},
	} {
		clock.Advance(step.after)
		m.saveSeen([]catalog.Side{step.seen})
		if got := ReadSeenClusters(m.Dir); len(got) != 1 || got[0].Revision != step.want {
			t.Errorf("after %s, the file has %v, want rev:%d", step.seen, got, step.want)
		}
	}
}
