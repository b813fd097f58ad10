// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"keelson.io/keelson/ctl/versions"
)

// Quiet is longer than any time without a renewal in a cluster that runs.
const Quiet = time.Minute

// DatedSource gives approximate times to a source whose writes have none. That source must get no further writes.
type DatedSource struct {
	versions.Source
	// Decrypt is for the Leases. It may be nil.
	Decrypt func(ctx context.Context, key string, value []byte) []byte
	// Current says that the source ends at the present.
	Current bool
	// Warn is told of wrong clocks.
	Warn func(string)

	clock  *LeaseClock
	prefix string          // of the clock's Leases
	all    versions.Period // that the source has
	// present is the time for the writes after the last renewal, if this machine's clock agrees with that.
	present time.Time
}

// readClock reads the Leases below a prefix, once.
func (s *DatedSource) readClock(ctx context.Context, prefix string) (err error) {
	if s.clock != nil && s.prefix == prefix {
		return nil
	}
	var renewals Renewals
	s.all, err = s.Source.Read(ctx, versions.Query{Selection: versions.Selection{Prefix: prefix, Resource: &leases}}, func(v versions.Version) error {
		if s.Decrypt != nil {
			v.Value = s.Decrypt(ctx, v.Key, v.Value)
		}
		renewals.Add(v.Revision, v.Object, v.Value)
		return nil
	})
	if err != nil {
		return err
	}
	s.clock = renewals.Clock()
	s.prefix = prefix
	if late := time.Since(s.clock.End()); s.Current && late >= 0 && late.Milliseconds() <= renewInterval {
		s.present = time.Now().Truncate(time.Millisecond)
	}
	if s.clock.Warning != "" {
		s.Warn(s.clock.Warning)
	}
	return nil
}

// Read implements versions.Source.
func (s *DatedSource) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (p versions.Period, err error) {
	if err := s.readClock(ctx, q.Prefix); err != nil {
		return p, err
	}
	isAfterEnd := q.Since.Time.After(s.clock.End()) || q.Until.Time.After(s.clock.End())
	var sinceMax, untilMax int64
	if q.Since, sinceMax, err = s.resolve(ctx, q.Selection, q.Since); err != nil {
		return p, err
	}
	if q.Until, untilMax, err = s.resolve(ctx, q.Selection, q.Until); err != nil {
		return p, err
	}
	p, err = s.Source.Read(ctx, q, func(v versions.Version) error {
		if v.Time.IsZero() {
			v.Time = s.timeOf(v.Revision)
			v.Approximate = !v.Time.IsZero()
		}
		return fn(v)
	})
	p.SinceMax = max(p.SinceMax, sinceMax)
	p.UntilMax = max(p.UntilMax, untilMax)
	p.OldestTime = s.clock.TimeOf(p.Oldest)
	if p.Since == p.Until {
		p.Time = s.timeOf(p.Until)
	}
	if isAfterEnd && !s.Current {
		p.Ended = s.clock.End()
	}
	return p, err
}

// timeOf returns no time for a write whose neighbours were compacted: the next renewal that is left may be months
// later.
func (s *DatedSource) timeOf(revision int64) time.Time {
	isInGap := s.all.GapAfter < revision && revision < s.all.GapUntil
	if revision < s.all.Oldest || isInGap {
		return time.Time{}
	}
	return cmp.Or(s.clock.TimeOf(revision), s.present)
}

// resolve turns a time into the last revision that is known to be written by then. highest is the last write of the
// selected objects that may be on either side.
func (s *DatedSource) resolve(ctx context.Context, selection versions.Selection, m versions.Moment) (_ versions.Moment, highest int64, err error) {
	end := s.clock.End()
	switch {
	case m.Time.IsZero():
		return m, 0, nil
	case end.IsZero():
		return m, 0, versions.ErrNoTimes
	case !s.Current && m.Time.Sub(end) > Quiet:
		return m, 0, fmt.Errorf("the point in time is after the last Lease renewal that was found (%s). "+
			"keelsonctl estimates the times of writes from Lease renewals, so it cannot resolve a later time. "+
			"Pass an earlier point in time, or a revision up to rev:%d", end.Local().Format(time.DateTime), s.all.Until)
	}
	low, high := s.clock.PositionsAt(m.Time, s.all.Until)
	m = versions.Moment{Revision: max(low, 1)}
	touchesGap := low < s.all.GapUntil && high > s.all.GapAfter
	if high <= m.Revision || m.Revision < s.all.Oldest || touchesGap {
		return m, high, nil
	}
	between := versions.Query{Selection: selection, Since: m, Until: versions.Moment{Revision: high}, Changed: true, Withheld: true}
	_, err = s.Source.Read(ctx, between, func(v versions.Version) error {
		if !v.Object.IsLease() { // in a large cluster, some Lease is renewed between any two others
			highest = max(highest, v.Revision)
		}
		return nil
	})
	return m, highest, err
}
