// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"

	"keelson.io/keelson/sqlstore/past"
)

// Moment is a revision, or the newest revision that was written by a time.
type Moment struct {
	Revision int64
	// Time is in milliseconds since 1970. It counts only if IsTime is set.
	Time   int64
	IsTime bool
}

// Period has the revisions between two moments, and says how much of them the history covers. The fields are those of
// the message Period in objects.proto. The times are in milliseconds since 1970, and 0 if they are not known.
type Period struct {
	Since, SinceMax, Until, UntilMax, Time int64
	Oldest, OldestTime, Named              int64
	Shorter                                bool
	Crowded                                string
	Corrupt                                bool
	Others, OthersTime                     int64
	Apart                                  []int64
}

// Period answers for some ranges of keys, in a running member and in a tool alike. A zero since is the beginning, and a
// zero until the newest revision. admit and the errors are as for Versions.
func (s *Store) Period(ctx context.Context, ranges []past.Range, since, until Moment, admit Admit) (p Period, err error) {
	q := past.QueryOf(ranges)
	if p.Since, p.SinceMax, err = s.revisionsOf(ctx, q, since, admit); err != nil {
		return p, err
	}
	switch until {
	case Moment{}:
		p.Until = s.Revision()
		p.UntilMax = p.Until
	case since:
		p.Until = p.Since
		p.UntilMax = p.SinceMax
	default:
		if p.Until, p.UntilMax, err = s.revisionsOf(ctx, q, until, admit); err != nil {
			return p, err
		}
	}
	if p.Since == p.Until {
		if p.Time, err = s.TimeOf(ctx, p.Until); err != nil {
			return p, err
		}
	}
	if p.Apart, err = s.past.Apart(ctx, ranges); err != nil {
		return p, err
	}
	key, err := s.past.Latest(ctx, &q)
	if err != nil {
		return p, err
	}
	err = s.addCoverage(ctx, &p, key)
	return p, err
}

// revisionsOf returns the lowest and the highest revision that a moment may mean for the keys of a query.
func (s *Store) revisionsOf(ctx context.Context, q past.Query, m Moment, admit Admit) (low, high int64, err error) {
	if m.IsTime {
		return s.RevisionsAt(ctx, q, m.Time, admit)
	}
	return m.Revision, m.Revision, nil
}

// addCoverage says where the history of a range begins, and why. key is the range's first key.
func (s *Store) addCoverage(ctx context.Context, p *Period, key []byte) (err error) {
	if p.Named, err = s.Named(ctx, key); err != nil {
		return err
	}
	if p.Oldest, p.OldestTime, err = s.Oldest(ctx, key); err != nil {
		return err
	}
	if p.Crowded, p.Others, p.OthersTime, err = s.Crowded(ctx, key); err != nil {
		return err
	}
	if p.Crowded != "" {
		p.Corrupt, err = s.past.Corrupt(ctx, p.Crowded)
		return err
	}
	// That part of the history may be of a release that kept no Secrets. Clients then answer for the other resources.
	resource := past.ResourceOfRange(key)
	lacksSecrets := resource == "secrets" && max(p.Since, 1) < p.Oldest
	p.Shorter = lacksSecrets || s.past.Shorter(resource)
	return nil
}
