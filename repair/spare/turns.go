// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package spare

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"
)

// Most reasons for a snapshot reach all members at the same time. If all copied their stores then, no quorum would have
// a quiet disk. So each member waits one turn for every member before it. That needs neither messages nor synchronised
// clocks, and a member that is down only leaves its turn unused.
const (
	// minTurn is longer than the members differ in noticing a reason.
	minTurn = 5 * time.Second
	// copyBytesPerSecond is the speed at which a slow disk copies, compresses and verifies a store.
	copyBytesPerSecond = 4 << 20
	// maxTurn keeps the last member's wait well below MaxAge - renewAge.
	maxTurn = 5 * time.Minute
)

// isDue says whether a snapshot should be made. size is that of the store.
func (k *Keeper) isDue(size int64, purged int) bool {
	if len(k.snapshots) != 1 {
		return len(k.snapshots) == 0
	}
	// A copy of the store is only worth its writes if it frees more than its own size.
	keepsTooMuch := int64(purged)*wal.SegmentSizeBytes > size || purged >= maxPurged/2
	return keepsTooMuch || k.oldestAge() >= renewAge || k.clusterHasChanged() || k.isUrgent(size, purged)
}

// isUrgent says that a wait could leave this member without a snapshot that its WAL continues.
func (k *Keeper) isUrgent(size int64, purged int) bool {
	hasGap := k.Store.Stats().Restores > max(k.restores, 0)
	isExpiring := len(k.snapshots) > 0 && k.oldestAge() >= MaxAge
	isRoomEnding := purged > 0 && k.lacksRoom(roomToAdd(size)+2*wal.SegmentSizeBytes)
	return hasGap || isExpiring || isRoomEnding || purged >= maxPurged*3/4
}

// hasTurn says whether this member has waited for the members before it. The first call begins the wait.
func (k *Keeper) hasTurn(ctx context.Context) bool {
	if k.dueSince.IsZero() {
		// Members that start at different times would otherwise spend their waits without a quorum, and begin together.
		if k.CatchUp(ctx) != nil {
			return false
		}
		k.dueSince = k.Clock.Now()
	}
	// Unlike the size of the file, the used part is about the same on all members.
	db := k.Store.Stats().DB
	turn := min(minTurn+time.Duration((db.TotalBytes-db.FreeBytes)/copyBytesPerSecond)*time.Second, maxTurn)
	return k.Clock.Since(k.dueSince) >= turn*time.Duration(k.membersBefore())
}

// membersBefore counts the voters with a lower ID. Learners come last, so that they never delay the only voter.
func (k *Keeper) membersBefore() int {
	var voters, learners []uint64
	for _, m := range k.Store.Members() { // in the order of their IDs
		if m.IsLearner {
			learners = append(learners, m.ID)
		} else {
			voters = append(voters, m.ID)
		}
	}
	return slices.Index(append(voters, learners...), uint64(k.Origin.MemberID))
}
