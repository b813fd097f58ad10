// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"time"

	"keelson.io/keelson/cmd/datadir"
)

// A cluster has kept running if it had a leader after another one began. Its log does not show that while it is idle,
// so each member notes the time in a file. The file is never synced: an older time, or none, only makes the member
// more careful. It has a fixed size, so a full disk does not refuse it.

// servedEvery is the longest time between two notes.
const servedEvery = 10 * time.Second

// readServed returns the first and the last time at which a member had a leader. Both are zero if they are not known.
func readServed(dir datadir.Dir) (since, last time.Time) {
	text, _ := os.ReadFile(dir.Served()) // a missing file has no times
	return parseServed(bytes.NewReader(text))
}

func parseServed(r io.Reader) (since, last time.Time) {
	var first, latest int64
	if _, err := fmt.Fscan(r, &first, &latest); err != nil {
		return since, last
	}
	return time.UnixMilli(first), time.UnixMilli(latest)
}

// servedFile is the file while the member runs. It stays open: a file that is read again and again looks like a copy
// of the data directory, for which the store puts off its checkpoints.
type servedFile struct {
	dir   datadir.Dir
	file  *os.File // nil before the first note
	since time.Time
}

// note notes that the member has a leader at a time, and returns the first such time.
func (s *servedFile) note(now time.Time) (since time.Time, err error) {
	if s.file == nil {
		if s.file, err = os.OpenFile(s.dir.Served(), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			return now, err
		}
		s.since, _ = parseServed(s.file)
	}
	if s.since.IsZero() {
		s.since = now
	}
	_, err = s.file.WriteAt(fmt.Appendf(nil, "%20d %20d\n", s.since.UnixMilli(), now.UnixMilli()), 0)
	return s.since, err
}

func (s *servedFile) close() {
	if s.file != nil {
		_ = s.file.Close() // a lost note only makes the member more careful
	}
}
