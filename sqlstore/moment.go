// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"math"

	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// RevisionsAt returns the lowest and the highest revision that a time may mean for the keys of a query. The time is in
// milliseconds since 1970. The revisions are equal unless the range has, or may have lost, a write that could be on
// either side of the time: one without a time, or one that an etcd proposed and this member applied after the time.
// In a range of several resources, the lost writes of a crowded resource do not count.
//
// Another range may have writes between low and the time. If the clocks of the members differ, the answer is as exact
// as they are. admit and the errors are as for Versions.
func (s *Store) RevisionsAt(ctx context.Context, q past.Query, time int64, admit Admit) (low, high int64, err error) {
	if low, high, err = s.boundsAt(ctx, time); err != nil || high <= low {
		return low, low, err
	}
	// The bounds come from whole seconds, and from writes of any key. The writes between them have their own times.
	var unsure []int64
	q.Since = low
	q.Until = high
	q.Changed = true
	q.Withheld = true
	q.Oldest = math.MaxInt64
	err = s.Versions(ctx, q, admit, func(v past.Version) error {
		switch {
		case v.Revision <= q.Since:
		case v.Time > time:
			high = min(high, v.Revision-1)
		case v.Time == 0 || -v.Time > time:
			unsure = append(unsure, v.Revision)
		default:
			low = max(low, v.Revision)
		}
		return nil
	})
	if err != nil {
		return 0, 0, err
	}
	key, err := s.past.Latest(ctx, &q)
	if err != nil {
		return 0, 0, err
	}
	named, err := s.Named(ctx, key)
	if err != nil {
		return 0, 0, err
	}
	crowded, others, err := s.past.Crowded(ctx, key)
	if err != nil {
		return 0, 0, err
	}
	if crowded != "" && crowded != past.ResourceOfRange(key) {
		// The names of Secrets may begin later than the other resources.
		if named, err = s.Named(ctx, []byte("/registry/secrets/")); err != nil {
			return 0, 0, err
		}
		named = max(named, others)
	}
	last := max(low, min(high, named)) // writes up to named may be lost
	for _, revision := range unsure {
		if revision <= high {
			last = max(last, revision)
		}
	}
	return low, last, nil
}

// boundsAt returns a revision that was written by a time, and one after which all writes were later.
func (s *Store) boundsAt(ctx context.Context, time int64) (low, high int64, err error) {
	high = s.Revision()
	if low, err = s.RevisionAt(ctx, time); err != nil {
		return 0, 0, err
	}
	var stored int64
	err = s.db.use(ctx, func(db *sqldb.DB) (err error) {
		stored, err = db.RevisionAfter(ctx, time)
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	compacted, err := s.past.RevisionAfter(ctx, time)
	for _, later := range []int64{stored, compacted} {
		if later != 0 {
			high = min(high, later-1)
		}
	}
	return low, high, err
}

// timeOf returns the first time by which the store's rows show a revision to be written, in milliseconds since 1970. It
// is 0 if they do not.
func (s *Store) timeOf(ctx context.Context, rev int64) (time int64, err error) {
	err = s.db.use(ctx, func(db *sqldb.DB) (err error) {
		time, err = db.TimeOf(ctx, rev)
		return err
	})
	return time, err
}

// witness tells the history that the newest revision has been written by now, if it has no time of its own: after a
// migration, a restore or a snapshot from an etcd. Later times then have an exact revision before the next write.
func (s *Store) witness(ctx context.Context, l *loaded) {
	if s.opts.NoCompaction || s.opts.NoApplyTimes || l.rev <= 1 { // the time at which a tool opens a copy says nothing
		return
	}
	// Restore holds the gate of s.db. After an error, times are only less exact.
	if time, err := s.db.now().TimeOf(ctx, l.rev); err == nil && time == 0 {
		s.past.Witness(ctx, l.rev)
	}
}
