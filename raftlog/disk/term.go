// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package disk

import "slices"

// ReadTerm returns the term of the entry at index in the log in walDir, or 0 if the log has no such entry. Unlike Read,
// it keeps no entry in memory. It changes nothing. Errors: *CorruptError and errors of reading.
func ReadTerm(walDir string, index uint64) (uint64, error) {
	all, err := segments(walDir)
	if err != nil {
		return 0, err
	}
	var next *segmentScan
	var held history
	for i, file := range slices.Backward(all) {
		if next, _, err = checkSegment(file, next); err != nil {
			return 0, err
		}
		held.prepend(next)
		if file.index <= index {
			break // older segments end before the entry
		}
		if i > 0 && all[i-1].seq+1 != file.seq {
			break // the segment before this one is missing
		}
	}
	_, log := held.places()
	return log.term(index), nil
}
