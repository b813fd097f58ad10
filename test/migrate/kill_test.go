// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestKilled kills keelson at random moments while it takes a directory over. The last start has everything, and etcd's
// store has not changed. An etcd can still start on it.
func TestKilled(t *testing.T) {
	t.Parallel()
	const kills = 5
	ctx := limited(t)
	s := harness.Start(t, harness.Etcd, harness.Options{Name: "m1", Args: []string{"--bcrypt-cost=4"}})
	put(t, s, 60, 1<<20)
	fill(ctx, t, s)
	want := contentOf(ctx, t, s)
	s.Kill()
	dir := datadir.New(s.DataDir(), "")
	before := filesOf(t, dir.Snap())[dir.Backend()]
	whole := duration(t, s, dir)
	for range kills {
		if err := os.Remove(dir.Store()); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		restoreEtcdName(t, dir) // the previous start may have got as far as its first write
		s.Run()
		moment := rand.N(whole)
		time.Sleep(moment)
		s.Kill()
		_, err := os.Stat(dir.Store())
		t.Logf("killed after %v of %v; complete: %t", moment, whole, err == nil)
	}
	s.Run()
	wantContent(ctx, t, s, want)
	if after := filesOf(t, dir.Snap())[dir.OldBackend()]; after != before {
		t.Error("etcd's store has changed")
	}
	s.Stop()
	restoreEtcdName(t, dir)
	s.Become(harness.Etcd).Run()
	wantContent(ctx, t, s, want)
}

// restoreEtcdName gives etcd's store its first name, if keelson has renamed it.
func restoreEtcdName(t *testing.T, dir datadir.Dir) {
	t.Helper()
	if err := os.Rename(dir.OldBackend(), dir.Backend()); err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
}

// duration starts keelson and returns the time until it has made its store.
func duration(t *testing.T, s *harness.Server, dir datadir.Dir) time.Duration {
	t.Helper()
	s.Become(harness.Keelson) // which may build it
	start := time.Now()
	s.Run()
	for _, err := os.Stat(dir.Store()); err != nil; _, err = os.Stat(dir.Store()) {
		pause(t.Context(), t, "the store is complete")
	}
	took := time.Since(start)
	s.Kill()
	return took
}
