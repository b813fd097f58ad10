// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package space

// DefaultReserve is the default of --disk-reserve-bytes. The WAL's next segment takes half of it at once, and the store
// needs the rest for the deletions that free space.
const DefaultReserve = 128 << 20

// How the thresholds follow from each other. Packages that are given only one of them find the next one by these.
const (
	// HurryFactor times History is Hurry.
	HurryFactor = 2
	// CopyMargin above History is Copy. Writes then still pass for a while, and the history of objects stays.
	CopyMargin = 128 << 20
	// OthersShare below Copy is Snapshot. The WAL needs as much for its next segment.
	OthersShare = 64 << 20
	// EraseMargin above History is Erase. It is more than an erasure adds to the -wal file and to the undo file.
	EraseMargin = 48 << 20
)

// Thresholds are the free bytes below which a member acts, from the first to the last.
type Thresholds struct {
	Hurry    int64 // hurry the compaction, and return free pages
	Copy     int64 // write no temporary copy of the store
	Snapshot int64 // give up a scheduled snapshot
	Erase    int64 // stop erasing what deleted rows have left
	History  int64 // end slow readers, then delete the history of objects
	Writes   int64 // refuse writes
	Start    int64 // at a start, delete the history of objects; SQLite needs less to open the store
}

// For returns the thresholds for a value of --disk-reserve-bytes. Without a reserve no write is refused, but the WAL
// and the store need space all the same.
func For(reserve int64) Thresholds {
	history := max(reserve, DefaultReserve)
	return Thresholds{
		Hurry:    HurryFactor * history,
		Copy:     history + CopyMargin,
		Snapshot: history + CopyMargin - OthersShare,
		Erase:    history + EraseMargin,
		History:  history,
		Writes:   max(reserve, 0),
		Start:    1 << 20,
	}
}
