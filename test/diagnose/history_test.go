// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"crypto/rand"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestNoisyResource rewrites one object until the history is full. The cause must be known after a restart.
func TestNoisyResource(t *testing.T) {
	t.Parallel()
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--history-retention=24h,1MB"}})
	rewrite := func(times int) {
		client := server.Client(t)
		value := make([]byte, 100_000)
		var revision int64
		for range times {
			_, _ = rand.Read(value) // never fails
			put, err := client.Put(t.Context(), "/registry/example.com/reports/shop/daily", string(value))
			if err != nil {
				t.Fatal(err)
			}
			revision = put.Header.Revision
		}
		if _, err := client.Compact(t.Context(), revision, clientv3.WithCompactPhysical()); err != nil {
			t.Fatal(err)
		}
	}
	rewrite(7)
	if examined := examine(t, 0, at(server)...); examined.has("object history", "warning") {
		t.Errorf("although no version was deleted, doctor has found %+v", examined.Findings)
	}
	rewrite(7)
	server.Stop()
	server.Restart()
	examined := examine(t, 0, at(server)...)
	if !examined.has("object history", "warning", "the resource reports.example.com", "complete only since") {
		t.Errorf("doctor has found %+v", examined.Findings)
	}
}
