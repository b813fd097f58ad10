// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"

	"keelson.io/keelson/backup/archive"
)

// Log is the WAL archive beside the snapshots. It needs snapshots between the schedule's times.
type Log interface {
	// Prepare returns when the store is on the timeline that the next snapshot must name.
	Prepare(ctx context.Context) error
	// Due says why a snapshot is needed at once. It is empty if none is.
	Due() string
	// Wake gets a token when Due should be asked.
	Wake() <-chan struct{}
	// Stored is told of each snapshot.
	Stored(m *archive.Manifest)
}

// noLog is the Log of a schedule that has none.
type noLog struct{}

func (noLog) Prepare(context.Context) error { return nil }
func (noLog) Due() string                   { return "" }
func (noLog) Wake() <-chan struct{}         { return nil }
func (noLog) Stored(*archive.Manifest)      {}

func (r *runner) log() Log {
	if r.Log == nil {
		return noLog{}
	}
	return r.Log
}
