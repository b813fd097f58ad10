// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pacing

import (
	"slices"
	"time"
)

const (
	// The target is how long a proposal may take in a busy log. minTarget covers a follower's two round trips between
	// continents. Beyond maxTarget, a leader election's renewal would miss its five seconds.
	minTarget = 750 * time.Millisecond
	maxTarget = 3 * time.Second
	// syncsInTarget allows for the sync that is running, the proposal's own, and those of the store between them.
	syncsInTarget = 4

	// startBytes is the first limit. Beyond it, a limit is at most twice what was in flight, because the rate of a
	// small load does not predict that of a large one.
	startBytes = 4 << 20
	// Only a proposal that misses the target lowers the limit below floorBytes.
	floorBytes = 2 << 20
	// minExtra is added to each limit. That moves busy members towards equal shares.
	minExtra = 128 << 10
	// extraPerSecond is added for the target beyond minTarget. With slow syncs, proposals are often late by chance, and
	// the limit has few round trips in which to recover.
	extraPerSecond = 1 << 20
	// smallBatchBytes is the size up to which the time of a sync tells more of a disk's latency than of its bandwidth.
	smallBatchBytes = 1 << 20
)

// limit is the number of bytes that may be in flight.
type limit struct {
	bytes int64
	syncs [6]time.Duration // of the last small batches. The quickest one has waited least for other writes
}

func (l *limit) target() time.Duration {
	return min(max(syncsInTarget*slices.Min(l.syncs[:]), minTarget), maxTarget)
}

// synced notes the time in which the WAL has saved a batch.
func (l *limit) synced(entries, bytes int, took time.Duration) {
	small := entries == 1 || bytes <= smallBatchBytes
	if small && entries > 0 {
		copy(l.syncs[1:], l.syncs[:])
		l.syncs[0] = took
	}
}

// applied notes the time that a proposal took, and the bytes that were in flight when it began.
func (l *limit) applied(inFlight int64, took time.Duration) {
	target := l.target()
	perSecond := float64(inFlight) / max(took, time.Millisecond).Seconds()
	inTarget := int64(perSecond * target.Seconds())
	extra := minExtra + int64(extraPerSecond*(target-minTarget).Seconds())
	next := extra + min(inTarget, max(2*inFlight, startBytes))
	if took <= target { // the rate may be low only because nobody has asked for more
		next = max(next, min(l.bytes, floorBytes))
	}
	l.bytes = next
}
