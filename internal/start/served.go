// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"errors"
	"fmt"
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
	var first, latest int64
	if _, err := fmt.Sscan(string(text), &first, &latest); err != nil {
		return since, last
	}
	return time.UnixMilli(first), time.UnixMilli(latest)
}

// NoteServed notes that a member has a leader at a time, and returns the first such time.
func NoteServed(dir datadir.Dir, now time.Time) (since time.Time, err error) {
	if since, _ = readServed(dir); since.IsZero() {
		since = now
	}
	f, err := os.OpenFile(dir.Served(), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return since, err
	}
	_, err = fmt.Fprintf(f, "%20d %20d\n", since.UnixMilli(), now.UnixMilli())
	return since, errors.Join(err, f.Close())
}
