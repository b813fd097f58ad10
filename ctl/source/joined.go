// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/ctl/versions"
)

// Joined is a source whose history is continued into the past by another one, of the same store. There may be a gap
// between the two. An object that has vanished in it gets an assumed deletion.
type Joined struct {
	versions.Source
	// Earlier is asked for each query that the Source does not cover. has is what the Source has. It returns the other
	// source and its last point in time that counts, which is zero for its end. Without a source, the query stays
	// uncovered.
	Earlier func(ctx context.Context, q versions.Query, has versions.Period) (versions.Source, versions.Moment, error)
}

// PeriodAt returns what a source knows of a point in time, and reads no version. The zero Moment is the first revision.
func PeriodAt(ctx context.Context, from versions.Source, q versions.Query, at versions.Moment) (versions.Period, error) {
	at = cmp.Or(at, versions.Moment{Revision: 1})
	q.Since = at
	q.Until = at
	q.Changed = true
	return from.Read(ctx, q, func(versions.Version) error { return nil })
}

// Covers says whether the Source alone covers a point in time of a query.
func (j *Joined) Covers(ctx context.Context, q versions.Query, at versions.Moment) (bool, versions.Period, error) {
	if at == versions.Newest {
		return true, versions.Period{}, nil
	}
	p, err := PeriodAt(ctx, j.Source, q, at)
	if errors.Is(err, versions.ErrNoTimes) {
		return false, p, nil
	}
	coveredByName := q.Withheld && max(p.Since, 1) >= p.Named
	return p.Covered() || coveredByName, p, err
}

// Read implements versions.Source.
func (j *Joined) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	covered, has, err := j.Covers(ctx, q, q.Since)
	var earlier versions.Source
	var end versions.Moment
	if err == nil && !covered {
		earlier, end, err = j.Earlier(ctx, q, has)
	}
	if err != nil {
		return has, err
	}
	if earlier == nil {
		return j.Source.Read(ctx, q, fn)
	}
	if covered, _, err = j.Covers(ctx, q, cmp.Or(q.Until, versions.Newest)); err != nil {
		return has, err
	}
	if !covered {
		return earlier.Read(ctx, q, fn)
	}
	first, err := PeriodAt(ctx, earlier, q, q.Since)
	if err != nil {
		return has, err
	}
	last, err := PeriodAt(ctx, earlier, q, cmp.Or(end, versions.Newest))
	if err != nil {
		return has, err
	}
	s := &joinedQuery{revision: max(min(last.Since, has.Oldest), first.Since, 1), after: map[string]laterVersion{}, query: q, fn: fn}
	p, err := s.read(ctx, earlier, j.Source, first)
	p.Ended = cmp.Or(p.Ended, first.Ended)
	return p, err
}

// joinedQuery answers one query from two sources. The earlier one gives the writes up to a revision, the later one the
// rest.
type joinedQuery struct {
	revision int64
	query    versions.Query
	fn       func(versions.Version) error
	after    map[string]laterVersion // by key
	named    int64                   // as in the Period of the later source
}

// laterVersion is the first version of a key that the later source has from the revision of the join on.
type laterVersion struct {
	revision, next int64
	created        int64 // CreateRevision
}

// read passes the versions. first is the Period of the query's beginning.
func (s *joinedQuery) read(ctx context.Context, earlier, later versions.Source, first versions.Period) (versions.Period, error) {
	at := versions.Moment{Revision: s.revision}
	// Unchanged objects are read, too: only so can they be told from those that have vanished.
	q := versions.Query{Selection: s.query.Selection, Since: at, Until: s.query.Until, Withheld: true, Detail: s.query.Detail, Masked: s.query.Masked}
	p, err := later.Read(ctx, q, s.passLater)
	if err != nil {
		return p, err
	}
	s.named = p.Named
	q = versions.Query{Selection: s.query.Selection, Until: at, Withheld: s.query.Withheld, Detail: s.query.Detail}
	p.Since = 0
	p.SinceMax = 0
	if s.query.Since != (versions.Moment{}) {
		q.Since.Revision = first.Since
		p.Since = first.Since
		p.SinceMax = first.SinceMax
	}
	old, err := earlier.Read(ctx, q, s.passEarlier)
	p.GapAfter = old.GapAfter
	p.GapUntil = old.GapUntil
	if s.revision < s.named {
		p.GapAfter = cmp.Or(old.GapAfter, s.revision)
		p.GapUntil = s.named
	}
	p.Oldest = old.Oldest
	p.OldestTime = old.OldestTime
	p.Named = old.Named
	p.Restricted = false
	p.Crowded = ""
	return p, err
}

func (s *joinedQuery) passLater(v versions.Version) error {
	if old, ok := s.after[v.Key]; !ok || v.Revision < old.revision {
		s.after[v.Key] = laterVersion{v.Revision, v.Next, v.CreateRevision}
	}
	if v.Revision <= s.revision { // the earlier source passes it
		return nil
	}
	if v.Withheld && !s.query.Withheld {
		return nil
	}
	return s.fn(v)
}

func (s *joinedQuery) passEarlier(v versions.Version) error {
	superseded := v.Next != 0 && v.Next <= s.revision
	if v.Deleted || superseded {
		return s.fn(v)
	}
	next, known := s.after[v.Key]
	noGap := s.named <= s.revision
	hasOtherVersion := known && next.revision <= s.revision
	switch {
	case next.revision == v.Revision:
		v.Next = next.next
	case noGap || hasOtherVersion:
		return fmt.Errorf("the backups don't match this store (they contain a different version of the key %s at revision %d). "+
			"Pass the backups that were taken from this store", v.Key, s.revision)
	case known && next.created <= v.Revision:
		v.Next = next.revision
	default:
		v.Next = s.revision + 1 // a search for what was deleted with it then begins before the gap
		if err := s.fn(versions.Version{Key: v.Key, Object: v.Object, Revision: v.Next, Deleted: true, Assumed: true}); err != nil {
			return err
		}
	}
	if s.query.Changed && v.Earlier && v.Next == 0 {
		return nil
	}
	return s.fn(v)
}
