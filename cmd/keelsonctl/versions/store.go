// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"context"
	"errors"
	"time"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Store is a Source: the database of a member that does not run, with the history beside it.
type Store struct {
	store *sqlstore.Store
	close func() error
}

// OpenStore returns the Source in a database, which must not be open elsewhere. Opening writes to the database, so it
// should be a copy. Its Close calls close. Errors are those of sqlstore.Open.
func OpenStore(ctx context.Context, db sqldb.Options, close func() error) (*Store, error) {
	store, err := sqlstore.Open(ctx, sqlstore.Options{DB: db, History: past.KeepAll, NoCompaction: true})
	if err != nil {
		return nil, err
	}
	return &Store{store, close}, nil
}

// Read implements Source.
func (s *Store) Read(ctx context.Context, q Query, fn func(Version) error) (Period, error) {
	key, end := q.keys()
	p, err := s.period(ctx, &q, key)
	if err == nil {
		err = q.check(p, s.store.Revision())
	}
	if err != nil {
		return p, err
	}
	pass := q.once(&p, fn)
	query := past.Query{Key: []byte(key), End: []byte(end), Since: p.Since, Until: p.Until, Changed: q.Changed, Oldest: p.Oldest}
	return p, s.store.Versions(ctx, query, nil, func(v past.Version) error { return pass(&v) })
}

// usual stands for the retention of the member, which is not in its files.
var usual, _ = past.ParseRetention(past.DefaultRetention)

func (s *Store) period(ctx context.Context, q *Query, key string) (p Period, err error) {
	p.Shorter = usual.Shorter(past.ResourceOfRange([]byte(key)))
	if p.Since, err = s.revision(ctx, q.Since, 0); err != nil {
		return p, err
	}
	if p.Until, err = s.revision(ctx, q.Until, s.store.Revision()); err != nil {
		return p, err
	}
	var at int64
	if p.Oldest, at, err = s.store.Oldest(ctx, []byte(key)); at != 0 {
		p.OldestTime = time.UnixMilli(at)
	}
	p.Named = p.Oldest
	return p, err
}

func (s *Store) revision(ctx context.Context, m Moment, otherwise int64) (int64, error) {
	switch {
	case m == Newest:
		return s.store.Revision(), nil
	case !m.Time.IsZero():
		return s.store.RevisionAt(ctx, m.Time.UnixMilli())
	case m.Revision == 0:
		return otherwise, nil
	}
	return m.Revision, nil
}

// Follow implements Source.
func (s *Store) Follow(context.Context, Selection, int64, func(Version) error) error {
	return ErrStopped
}

// Close implements Source.
func (s *Store) Close() error {
	return errors.Join(s.store.Close(context.Background()), s.close())
}
