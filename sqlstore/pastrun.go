// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// This file passes the versions that a compaction removes to the history.

// persistTimeout is how long a compaction waits for a sync of the store.
const persistTimeout = time.Minute

// beginHistory begins the history of a compaction. It returns nil if no versions are kept. Errors: those of the
// database.
func (s *Store) beginHistory(ctx context.Context, rev int64) (*past.Run, error) {
	run := s.past.Begin(rev)
	if run == nil {
		return nil, nil
	}
	// A sync comes first: a history that is ahead of the store after a loss of power is deleted.
	if s.syncForHistory(ctx) {
		return run, nil
	}
	return run, s.db.now().Flush(ctx) // Read needs committed rows
}

// syncForHistory syncs the store, and says whether it could. The disk may refuse the sync, so a compaction for which
// somebody waits begins without it after a second. There is only one attempt, because another would also have to wait
// for all rows that have come meanwhile.
func (s *Store) syncForHistory(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, persistTimeout)
	defer cancel()
	db := s.db.now()
	synced := make(chan error, 1)
	go func() { synced <- db.Sync(ctx) }()
	for {
		select {
		case err := <-synced:
			return err == nil
		case <-s.opts.DB.Clock.After(time.Second):
			if s.compactor.hurry.Load() {
				cancel()
			}
		}
	}
}

// writesOf returns the obsolete versions of a step that the history wants, with their content or as stubs.
func writesOf(run *past.Run, step []obsolete) (writes []write) {
	for _, o := range step {
		if resource, stub := run.Resource(o.entry.Key), run.LeavesStub(o.entry.Key); resource != "" || stub {
			for i := range o.versions {
				writes = append(writes, write{*o.entry.Meta(i), o.entry.Key, nextRevision(o.entry, i), resource, stub})
			}
		}
	}
	return writes
}

// keepHistory writes the versions that the compaction removes next to the history, and rests meanwhile. If they can't
// be read, the history goes without them: the compaction must free space all the same. Errors: ctx's.
func (s *Store) keepHistory(ctx context.Context, run *past.Run, step []obsolete, a *sqldb.Arena, p *pace) error {
	if run == nil {
		return nil
	}
	err := s.readWrites(ctx, writesOf(run, step), nil, a, func(w write, r sqldb.Row) error {
		r.Key = bytes.Clone(r.Key) // the run keeps it
		v := &past.Version{Row: r, End: w.end}
		if w.resource != "" {
			run.Add(ctx, w.resource, v)
		}
		if w.stub {
			run.AddStub(ctx, v)
		}
		return p.rest(ctx)
	})
	if err != nil && ctx.Err() == nil {
		s.logError("cannot read old versions of objects during a compaction, so the object history now begins after those versions", err)
		run.GiveUp()
	}
	run.Flush(ctx)
	return ctx.Err()
}

// skipOversized lets the history give up the resources that can't fit, before it writes any of their versions. Only a
// resource that exceeds the history before compression needs a trial. Errors: ctx's.
func (s *Store) skipOversized(ctx context.Context, run *past.Run, rev int64, a *sqldb.Arena, p *pace) error {
	limit := s.opts.History.Bytes
	if run == nil || s.stats.bytes.Load() <= limit {
		return nil
	}
	sizes := map[string]int64{}
	for writes := range s.obsoleteWrites(run, rev) {
		for _, w := range writes {
			sizes[w.resource] += int64(w.Size)
		}
	}
	for _, resource := range slices.Sorted(maps.Keys(sizes)) {
		if resource == "" || sizes[resource] <= limit {
			continue
		}
		run.SkipOversized(ctx, resource, func(add func(*past.Version) error) error {
			try := func(w write, r sqldb.Row) error {
				return errors.Join(add(&past.Version{Row: r, End: w.end}), p.rest(ctx))
			}
			for writes := range s.obsoleteWrites(run, rev) {
				writes = slices.DeleteFunc(writes, func(w write) bool { return w.resource != resource })
				if err := s.readWrites(ctx, writes, nil, a, try); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return ctx.Err()
}

// obsoleteWrites yields writesOf each step of a compaction, and removes nothing.
func (s *Store) obsoleteWrites(run *past.Run, rev int64) iter.Seq[[]write] {
	return func(yield func([]write) bool) {
		for cursor, more := "", true; more; {
			var step []obsolete
			step, cursor, more = s.findObsolete(cursor, rev)
			if !yield(writesOf(run, step)) {
				return
			}
		}
	}
}
