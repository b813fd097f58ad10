// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/sqldb"
)

const (
	// firstScrub is the longest time from a start to the first scrub. A member may be restarted each day.
	firstScrub = 10 * time.Minute
	// scrubPause follows each slice of at most 1 MiB or 5 ms. A scrub thus takes up to 5 MiB a second and 2.5 % of a
	// core.
	scrubPause = 200 * time.Millisecond
	// scrubTries is the number of scrubs that must fail in a row. A disk may fail to read a page once.
	scrubTries = 2
)

// scrubs is the result of the last scrub.
type scrubs struct {
	ended   atomic.Int64 // in Unix seconds; 0 before the first
	damaged atomic.Bool
}

// scrubRegularly scrubs the database once in each Options.ScrubInterval, until ctx ends.
func (s *Store) scrubRegularly(ctx context.Context) {
	every, clock := s.opts.ScrubInterval, s.opts.DB.Clock
	for wait := min(every, firstScrub); s.sleep(ctx, wait) == nil; {
		start := clock.Now()
		if s.scrub(ctx) {
			wait = every - clock.Since(start)
		} else {
			wait = min(every, firstScrub)
		}
	}
}

// scrub reads the whole database, and reports damage. It returns false if it has no result.
func (s *Store) scrub(ctx context.Context) bool {
	db, start := s.db.now(), s.opts.DB.Clock.Now()
	var err error
	for range scrubTries {
		err = db.Scrub(ctx, func(ctx context.Context) error { return s.sleep(ctx, scrubPause) })
		if err == nil {
			break
		}
	}
	switch {
	case ctx.Err() != nil, errors.Is(err, sqldb.ErrClosed), db != s.db.now(): // a restore has replaced it
		return false
	case errors.Is(err, sqldb.ErrCorrupt):
		s.log.Error("replace this member, or restore a backup if there is no other: the scrub has found damage in the store", zap.Error(err))
		if s.opts.DB.OnDamage != nil {
			s.opts.DB.OnDamage(err)
		}
	case err != nil:
		s.log.Error("check the disk: the scrub can't read the store", zap.Error(err))
		return false
	default:
		s.log.Info("the scrub has found no damage in the store", zap.Duration("took", s.opts.DB.Clock.Since(start)))
	}
	s.scrubs.damaged.Store(err != nil)
	s.scrubs.ended.Store(s.opts.DB.Clock.Now().Unix())
	return true
}

// sleep waits for a time. Errors: ctx's.
func (s *Store) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-s.opts.DB.Clock.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
