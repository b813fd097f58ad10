// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"strings"
	"testing"

	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
)

// Clients may have seen more than the backup location knows, so a floor just above the location's revision is too low.
func TestFloorStaysWellAboveTheBackups(t *testing.T) {
	const revision, middle = 5000, 5000 + datadir.Jump/2
	for highest, want := range map[int64]int64{middle: revision + datadir.Jump, middle + 1: middle + 1 + datadir.Jump} {
		if floor, err := FloorOf(revision, nil, highest); err != nil || floor.Revision != want {
			t.Errorf("the location knows revision %d: got %+v and %v, want %d", highest, floor, err, want)
		}
	}
}

func TestFloorLeavesRoomForWrites(t *testing.T) {
	if floor, err := FloorOf(5000, &Seen{Revision: MaxFloor + 1}, 0); err == nil {
		t.Errorf("the floor %+v is accepted", floor)
	}
}

// Each node would ask its own old store, so the members would continue at different revisions.
func TestSeveralMembersRejectTheFloorOfOneNode(t *testing.T) {
	floor := must(FloorOf(5000, &Seen{Revision: 6000, InStore: true, Continues: true}, 0))
	if _, err := floor.shared(new(catalog.Plan), Position{}); err == nil || !strings.Contains(err.Error(), "--above 6000") {
		t.Errorf("the error does not name the number for all members: %v", err)
	}
}
