// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pacing

import (
	"slices"
	"time"
)

const (
	// The target is how long a proposal may take in a busy log. minTarget is short because members that share a full
	// link don't get equal shares of it: the longer the quorum's queue, the further the other members fall behind.
	// Beyond maxTarget, a leader election's renewal would miss its five seconds.
	minTarget = 200 * time.Millisecond
	maxTarget = 3 * time.Second
	// syncsInTarget allows for the sync that is running, the proposal's own, and those of the store between them.
	syncsInTarget = 4
	// tripsInTarget allows for the same on the other members. It is lower because a trip may include several syncs.
	tripsInTarget = 3

	// startBytes is the first limit. Beyond it, a limit is at most twice what was in flight, because the rate of a
	// small load does not predict that of a large one. Only a late proposal in a busy log lowers the limit below it.
	startBytes = 2 << 20
	// minExtra is added to each limit. That moves busy members towards equal shares.
	minExtra = 32 << 10
	// extraPerSecond is added for the target beyond minTarget. With slow syncs, proposals are often late by chance, and
	// the limit has few round trips in which to recover.
	extraPerSecond = 1 << 20
	// smallBatchBytes is the size up to which the time of a sync tells more of a disk's latency than of its bandwidth.
	smallBatchBytes = 1 << 20
	// quietBytes is how much a log may apply during a proposal and still count as quiet. The time of such a proposal
	// tells more of the latency of disks and links than of their bandwidth. If the latency rises while many Pods are
	// written, late proposals shrink the limits until the log is quiet, and so the members learn the new latency.
	quietBytes = 256 << 10
)

// trip is the way of a proposal through the log, from the queue until it is applied.
type trip struct {
	began time.Time
	took  time.Duration
	// othersBytes is the size of the other large entries that were applied meanwhile, from all members.
	othersBytes int64
}

func (t trip) quiet() bool { return t.othersBytes <= quietBytes }

// limit is the number of bytes that may be in flight.
type limit struct {
	bytes int64
	syncs [6]time.Duration // of the last small batches. The quickest one has waited least for other writes
	// trips has the times of the last proposals that tell the log's latency, which includes the quorum and the network.
	trips   [4]time.Duration
	lastEnd time.Time // of the newest of these
}

func (l *limit) latency() time.Duration { return slices.Min(l.trips[:]) }

// target needs the syncs, too, because a storm of very large proposals at all members leaves no trip quiet.
func (l *limit) target() time.Duration {
	ownDisk := syncsInTarget * slices.Min(l.syncs[:])
	quorum := tripsInTarget * l.latency()
	return min(max(ownDisk, quorum, minTarget), maxTarget)
}

// synced notes the time in which the WAL has saved a batch.
func (l *limit) synced(entries, bytes int, took time.Duration) {
	small := entries == 1 || bytes <= smallBatchBytes
	if small && entries > 0 {
		copy(l.syncs[1:], l.syncs[:])
		l.syncs[0] = took
	}
}

// noteLatency learns from a proposal of any size. A busy log can only lower the latency: otherwise a longer queue would
// raise the target, which would allow a still longer queue.
func (l *limit) noteLatency(t trip) {
	if t.began.Before(l.lastEnd) {
		return // a single stall delays all proposals that overlap, and must count only once
	}
	if t.quiet() || t.took < l.latency() {
		copy(l.trips[1:], l.trips[:])
		l.trips[0] = t.took
		l.lastEnd = t.began.Add(t.took)
	}
}

// applied learns from a large proposal, and from the bytes that were in flight when it began.
func (l *limit) applied(t trip, inFlight int64) {
	target := l.target()
	perSecond := float64(inFlight) / max(t.took, time.Millisecond).Seconds()
	inTarget := int64(perSecond * target.Seconds())
	extra := minExtra + int64(extraPerSecond*(target-minTarget).Seconds())
	next := extra + min(inTarget, max(2*inFlight, startBytes))
	if t.took <= target || t.quiet() { // the rate may be low only because nobody has asked for more
		next = max(next, min(l.bytes, startBytes))
	}
	l.bytes = next
}
