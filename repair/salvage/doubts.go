// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
)

// A lost block in the middle of a large value leaves no trace in the structure of the file. Only the WAL can confirm
// such a value. Its age proves nothing, because a compaction rewrites old rows, and the power cut that tears those rows
// may also take the compaction out of the WAL.

// Doubts are the keys whose values show signs of a lost block.
type Doubts []string

// String is empty if no value is in doubt.
func (d Doubts) String() string {
	if len(d) == 0 {
		return ""
	}
	return fmt.Sprintf("these values may have a lost block, and are too old for the WAL to check them: %.300q", []string(d))
}

// findDoubts returns the unchecked values that have a block of zeros, or a copy in the file that differs.
func (f *File) findDoubts(ctx context.Context, w *WAL, s *state) (Doubts, error) {
	doubted := map[string]bool{}
	zeros := make([]byte, blockBytes)
	err := f.eachCopy(ctx, func(r row) {
		v := s.keys[string(r.Key)]
		if v.revision != r.Revision || !v.isUnchecked(w) {
			return
		}
		if sumOf(r.Key, r.Value) != v.sum || bytes.Contains(r.Value, zeros) {
			doubted[string(r.Key)] = true
		}
	})
	return slices.Sorted(maps.Keys(doubted)), err
}

// isUnchecked says that a lost block in the value would not show. w may be nil.
func (v version) isUnchecked(w *WAL) bool {
	return v.overflows && (w == nil || !w.hasPut(v.sum, w.Last))
}

// unchecked returns the sorted keys of the values in which a lost block would not show. w may be nil.
func (s *state) unchecked(w *WAL) (keys []string) {
	for key, v := range s.keys {
		if v.isUnchecked(w) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
