// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
)

// NewestSnapshot returns the index of the newest committed snapshot in the log in walDir, or false if there is no
// snapshot or no log. If the snapshot came from another member, a crash may have prevented the restore of the state
// machine. The restore must then be finished before Open.
//
// The caller must hold the lock on the data directory. NewestSnapshot changes nothing, and skips a torn end that Open
// would cut off. Errors: *CorruptError and errors of reading.
func NewestSnapshot(walDir string) (index uint64, ok bool, err error) {
	extent, err := ReadExtent(walDir, math.MaxUint64)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	return extent.Snapshot, extent.Snapshot > 0, err
}

// Extent says which entries a log can replay: those after Snapshot up to Last.
type Extent struct {
	Snapshot, Last uint64
	// Received says that the log ends with a snapshot whose entry it never had.
	Received bool
}

// ReadExtent returns what Open would read for a state machine that holds entries up to applied. Snapshot is the newest
// committed snapshot that is not newer than applied. ReadExtent changes nothing, and skips a torn end that Open would
// cut off. Errors: fs.ErrNotExist if there is no log, *GapError, *CorruptError and errors of reading.
func ReadExtent(walDir string, applied uint64) (Extent, error) {
	s, err := scanDir(walDir, applied)
	if err != nil {
		return Extent{}, err
	}
	start := s.start.GetIndex()
	return Extent{Snapshot: start, Last: max(start, s.log.last()), Received: start > s.log.last()}, nil
}

// Read returns what Open would return for a state machine that holds entries up to applied, and changes nothing. Errors
// are ReadExtent's.
func Read(walDir string, applied uint64) (*Recovered, error) {
	s, err := scanDir(walDir, applied)
	if err != nil {
		return nil, err
	}
	rec, err := s.recovered()
	if err != nil {
		return nil, fmt.Errorf("read write-ahead log %s: %w", walDir, err)
	}
	return rec, nil
}

func scanDir(walDir string, applied uint64) (*scanned, error) {
	all, err := segments(walDir)
	if err == nil && len(all) == 0 {
		err = &fs.PathError{Op: "read write-ahead log", Path: walDir, Err: fs.ErrNotExist}
	}
	if err != nil {
		return nil, err
	}
	return scan(all, applied)
}
