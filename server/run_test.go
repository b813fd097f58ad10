// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"io"
	"testing"

	"go.uber.org/zap"

	"keelson.io/keelson/server/start"
	"keelson.io/keelson/sqlstore/wire"
)

// TestRevocationsAreUrgent checks that revocations of leases do not queue behind other writes.
func TestRevocationsAreUrgent(t *testing.T) {
	c, err := parse(nil, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	urgent := logOptions(c, start.Identity{}, zap.NewNop()).Urgent
	for kind, want := range map[wire.Kind]bool{wire.KindLeaseRevoke: true, wire.KindPut: false, wire.KindLeaseGrant: false} {
		if got := urgent(wire.AppendInternal(nil, wire.EntryHeader{ID: 1}, kind, []byte("request"))); got != want {
			t.Errorf("an entry of kind %d is urgent: %v", kind, got)
		}
	}
}

// TestLogFitsIntoMemory checks that the log keeps fewer entries in memory if there is little, even while another member
// is sent the store.
func TestLogFitsIntoMemory(t *testing.T) {
	c, err := parse([]string{"--memory-budget=268435456"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	c.divideMemory(zap.NewNop())
	opts := logOptions(c, start.Identity{}, zap.NewNop())
	// With 0, the log would take its own large defaults.
	fits := func(bytes uint64) bool { return bytes > 0 && bytes <= uint64(c.MemoryBudget)/2 }
	if !fits(opts.SnapshotCatchUpBytes) || !fits(opts.BacklogBytes) {
		t.Errorf("it keeps %d bytes, and %d during a transfer", opts.SnapshotCatchUpBytes, opts.BacklogBytes)
	}
}
