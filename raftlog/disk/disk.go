// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"fmt"
)

var (
	// ErrNotSaved is wrapped by the error of a Save or SaveSnapshot that may succeed later, for example when the disk
	// is full. Nothing of the call was saved, and Reopen must succeed before the next call.
	ErrNotSaved = errors.New("not saved")
	// ErrNotPurged is wrapped by the error of a SaveSnapshot that succeeded but could not remove old files.
	ErrNotPurged = errors.New("old files could not be removed")
	// ErrHeld says that another process holds the directory.
	ErrHeld = errors.New("held by another process")
)

// Identity is the member and the cluster that a log belongs to.
type Identity struct {
	MemberID, ClusterID uint64
}

// CorruptError says that a file is damaged where a crash alone cannot have damaged it.
type CorruptError struct {
	Path string
	// Offset is where the damaged record begins, in bytes from the file's start.
	Offset int64
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("write-ahead log %s is corrupt at byte offset %d (%s) and was left unchanged. Do not delete any files. "+
		"Replace this member or, in a single-node cluster, restore its store (see docs/power-cut.md). "+
		"If this is a copy that was made while the member was running, copy the data directory again",
		e.Path, e.Offset, e.Reason)
}

// GapError says that the log begins after the entries that the state machine needs next.
type GapError struct {
	// Applied is the state machine's last entry; First is the first entry the log can replay from.
	Applied, First uint64
}

func (e *GapError) Error() string {
	return fmt.Sprintf("the store holds entries up to %d, but the write-ahead log begins at entry %d. "+
		"The store is missing, or is too old for this write-ahead log", e.Applied, e.First)
}

// IdentityError says that a log belongs to another member or cluster.
type IdentityError struct {
	Path      string
	Want, Got Identity
}

func (e *IdentityError) Error() string {
	return fmt.Sprintf("write-ahead log %s belongs to member %x of cluster %x, not to member %x of cluster %x", e.Path, e.Got.MemberID, e.Got.ClusterID, e.Want.MemberID, e.Want.ClusterID)
}
