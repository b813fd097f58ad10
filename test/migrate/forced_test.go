// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"encoding/json"
	"testing"

	"keelson.io/keelson/test/harness"
)

// TestForcedBetween runs an etcd with --force-new-cluster on the directory of a keelson that crashed. It drops the
// log's last entry, which keelson's store has. keelson must go on from etcd's history, not from its own.
func TestForcedBetween(t *testing.T) {
	t.Parallel()
	ctx := limited(t)
	s := harness.Start(t, harness.Etcd, harness.Options{})
	put := func(key string) {
		t.Helper()
		if _, err := s.Client(t).Put(ctx, key, ""); err != nil {
			t.Fatal(err)
		}
	}
	put("etcd")
	s.Stop()
	s.Become(harness.Keelson)
	for stored, patience := false, 10; !stored; patience *= 2 {
		s.Restart()
		put("keelson")
		for range patience {
			pause(ctx, t, "the store has the last entry")
		}
		s.Kill()
		var plan struct{ From struct{ ReplayedEntries int } }
		if err := json.Unmarshal([]byte(keelsonctl(ctx, t, "migrate", "plan", "-o", "json", "--from", s.DataDir())), &plan); err != nil {
			t.Fatal(err)
		}
		stored = plan.From.ReplayedEntries == 0
	}

	s.Become(harness.Etcd).WithArgs("--force-new-cluster").Restart()
	put("forced")
	want, err := s.Client(t).HashKV(ctx, s.Endpoint(), 0)
	if err != nil {
		t.Fatal(err)
	}
	s.Stop()
	s.Become(harness.Keelson).WithArgs("--force-new-cluster=false").Restart()
	got, err := s.Client(t).HashKV(ctx, s.Endpoint(), 0)
	if err != nil || got.Hash != want.Hash || got.HashRevision != want.HashRevision {
		t.Errorf("keelson has the hash %v, %v, and etcd had %v", got, err, want)
	}
}
