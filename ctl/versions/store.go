// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"context"
	"errors"
	"fmt"
	"time"

	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Store is a Source: the database of a member that does not run, with the history beside it.
type Store struct {
	store *sqlstore.Store
	close func() error
	last  time.Time // of the last write, once it is needed
}

// OpenStore returns the Source in a database, which must not be open elsewhere. Opening writes to the database, so it
// should be a copy. Its Close calls close. Errors are those of sqlstore.Open.
func OpenStore(ctx context.Context, db sqldb.Options, close func() error) (*Store, error) {
	store, err := sqlstore.Open(ctx, sqlstore.Options{DB: db, History: past.KeepAll, NoCompaction: true})
	if err != nil {
		return nil, err
	}
	return &Store{store: store, close: close}, nil
}

// Read implements Source.
func (s *Store) Read(ctx context.Context, q Query, fn func(Version) error) (Period, error) {
	p, err := s.read(ctx, q, fn)
	if errors.Is(err, past.ErrDeleted) { // a file was corrupt, and the next read knows where the history begins
		return p, ErrDeleted
	}
	return p, err
}

func (s *Store) read(ctx context.Context, q Query, fn func(Version) error) (Period, error) {
	ranges := q.ranges()
	p, err := s.period(ctx, &q, ranges)
	if err == nil {
		err = q.check(p, s.store.Revision())
	}
	if err == nil {
		p.Ended, err = s.ended(ctx, &q, p)
	}
	if err != nil {
		return p, err
	}
	query := past.QueryOf(ranges)
	query.From = []byte(q.from)
	query.Since = p.Since
	query.Until = p.Until
	query.Oldest = p.Oldest
	query.Changed = q.Changed
	query.Withheld = q.Withheld
	query.NoValues = q.Detail == NoValue
	query.OnlyDeletions = q.OnlyDeletions
	query.OnlyLast = q.OnlyPending
	next, err := s.store.CutPage(ctx, &query, q.limit, nil)
	if err != nil {
		return p, err
	}
	p.next = string(next)
	pass := q.once(&p, fn)
	return p, s.store.Versions(ctx, query, nil, func(v past.Version) error { return pass(&v, 0) })
}

// quiet is longer than any time without a write in a cluster of Kubernetes, which renews its Leases every few seconds.
const quiet = time.Minute

// ended returns the time of the last write if a time of the query is after it. The store does not say when it has
// ended, so such a time may be within what it knows. It is an error if the time is more than quiet later.
func (s *Store) ended(ctx context.Context, q *Query, p Period) (last time.Time, err error) {
	at, revision := q.Until.Time, p.Until
	if q.Since.Time.After(at) {
		at, revision = q.Since.Time, p.Since
	}
	if at.IsZero() || revision < s.store.Revision() {
		return last, nil
	}
	if s.last.IsZero() {
		before, after := int64(0), at.UnixMilli()
		for after-before > 1 {
			middle := (before + after) / 2
			r, err := s.store.RevisionAt(ctx, middle)
			if err != nil {
				return last, err
			}
			if r < revision {
				before = middle
			} else {
				after = middle
			}
		}
		s.last = time.UnixMilli(after)
	}
	if at.Sub(s.last) > quiet {
		return last, fmt.Errorf("this snapshot or data directory ends before %s (its last write is revision %d, at %s). "+
			"Pass an earlier point in time, or read a running member or a later snapshot",
			at.Local().Format(time.DateTime), revision, s.last.Local().Format(time.DateTime))
	}
	if at.After(s.last) {
		last = s.last
	}
	return last, nil
}

func (s *Store) period(ctx context.Context, q *Query, ranges []past.Range) (Period, error) {
	p, err := s.store.Period(ctx, ranges, s.moment(q.Since), s.moment(q.Until), nil)
	return q.period(objectspb.PeriodOf(&p)), err
}

// moment returns a moment as the store takes it.
func (s *Store) moment(m Moment) sqlstore.Moment {
	switch {
	case m == Newest:
		return sqlstore.Moment{Revision: s.store.Revision()}
	case !m.Time.IsZero():
		return sqlstore.Moment{Time: m.Time.UnixMilli(), IsTime: true}
	}
	return sqlstore.Moment{Revision: m.Revision}
}

// Follow implements Source.
func (s *Store) Follow(context.Context, Selection, int64, func(Version) error) error {
	return ErrStopped
}

// Close implements Source.
func (s *Store) Close() error {
	return errors.Join(s.store.Close(context.Background()), s.close())
}
