// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package raftlog

import "time"

// Events are callbacks for what happens in a log. Every field may be nil. The functions are called in the path of
// requests, by any goroutine: they must be quick and must not call back into the Log.
type Events struct {
	// LeaderChanged reports the new leader, 0 if there is no leader.
	LeaderChanged func(leader, term uint64)
	// Saved reports the number of entries in a batch that became durable.
	Saved func(entries int)
	// ProposalFailed reports the error of a proposal.
	ProposalFailed func(err error)
	// Gathered reports how long the first proposal of a group has waited for the others.
	Gathered func(waited time.Duration)
	// Delayed reports how long a large proposal has waited for room, if it had none at once.
	Delayed func(waited time.Duration)
	// NoRoom reports a large proposal that is refused because it has found no room in time.
	NoRoom func()
	// ReadIndexSlow reports that a leader did not confirm a read in time. The log asks it again.
	ReadIndexSlow func()
	// ReadIndexFailed reports the error of a linearizable read, unless the read was cancelled.
	ReadIndexFailed func(err error)
	// DiskFailing reports that a batch could not be saved and will be retried. DiskRecovered reports that a retry
	// succeeded.
	DiskFailing   func(err error)
	DiskRecovered func(after time.Duration)
	// SnapshotSaved reports that the segments before a durable index were released.
	SnapshotSaved func(SnapshotInfo)
	// SnapshotFailed reports that a snapshot could not be made. The next snapshot is made at its usual time.
	SnapshotFailed func(err error)
	// SnapshotSent and SnapshotSendFailed report the outcome of sending a snapshot to a member that lags behind.
	SnapshotSent, SnapshotSendFailed func(TransferInfo)
	// HeartbeatLate reports that a leader sent its heartbeats too late by more than their interval.
	HeartbeatLate func(by time.Duration)
	// ClosingSegment is disk.Cursor.Closing for the reads of the WAL for a member that lags.
	ClosingSegment func(path string)
}

// TransferInfo describes a snapshot that was sent, or failed to be.
type TransferInfo struct {
	// Member is the receiver.
	Member uint64
	// Index is the last entry in the content. Bytes is the content's size, 0 if it was not opened.
	Index uint64
	Bytes int64
}

// SnapshotInfo describes a snapshot.
type SnapshotInfo struct {
	// Index is the snapshot's, Durable the last entry that the state machine holds durably.
	Index, Durable uint64
}
