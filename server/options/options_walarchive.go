// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"errors"
	"fmt"
	"time"

	"keelson.io/keelson/backup/walarchive"
)

// WALArchive has the settings of WAL archiving, the flags --snapshot-log-*.
type WALArchive struct {
	Interval      time.Duration
	SnapshotBytes int64
	Keep          string

	Retention walarchive.Retention
}

// The bounds of --snapshot-log-interval.
const (
	minArchiveInterval = 100 * time.Millisecond
	maxArchiveInterval = time.Hour
)

func (s *WALArchive) options() []option {
	return []option{
		{name: "snapshot-log-interval", value: value(&s.Interval, 0), help: "How often the leader adds the newest writes to the WAL archive for point-in-time recovery (PITR), for example 5s. 0 turns WAL archiving off."},
		{name: "snapshot-log-bytes", value: value(&s.SnapshotBytes, 1<<30), help: "Take a new base snapshot for the WAL archive after this many bytes of writes. This limits how much a restore has to replay."},
		{name: "snapshot-log-retention", value: value(&s.Keep, "48h"), help: "Minimum time to keep the WAL archive and the snapshots that it needs. 'all' keeps everything."},
	}
}

// check lists the faults of the settings.
func (s *WALArchive) check(scheduled bool) (err error) {
	if s.Retention, err = walarchive.ParseRetention(s.Keep); err != nil {
		return fmt.Errorf("--snapshot-log-retention: %w", err)
	}
	switch {
	case s.Interval == 0:
		return nil
	case s.Interval < minArchiveInterval || s.Interval > maxArchiveInterval:
		return fmt.Errorf("--snapshot-log-interval is %v, which is out of range. Set it between %v and %v, for example to 5s, or to 0 "+
			"to turn WAL archiving off", s.Interval, minArchiveInterval, maxArchiveInterval)
	case !scheduled:
		return errors.New("--snapshot-log-interval needs scheduled snapshots, because the WAL archive starts from a snapshot. " +
			"Set --snapshot-schedule and a backup location")
	case s.SnapshotBytes <= 0:
		return errors.New("--snapshot-log-bytes must be positive")
	}
	return nil
}
