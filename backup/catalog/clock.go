// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
)

// # When a time can be resolved
//
// WAL entries have an order, and their timestamps (stamps.go) should follow it. A time means the last entry before the
// first stamp that is later. That is refused if the order contradicts the stamps there:
//
//   - A stamp further on is not later than the time, so the clocks have passed it twice.
//   - The stamp before is earlier than one that precedes it, or the stamp after is later than one that follows it. One
//     of the two clocks was wrong, and the entries that it has stamped may be on either side.
//
// A clock that was wrong elsewhere in the timeline causes a warning. One that nothing contradicts is believed.

const (
	// maxDisorder is how far stamps may be out of order with equal clocks: a proposal waits for a leader until its
	// request times out.
	maxDisorder = 10 * time.Second
	// usualSkew is how far from a time the entries are read, unless they show that the clocks differ by more.
	usualSkew = 15 * time.Minute
	// maxChoices bounds the targets that a refusal offers.
	maxChoices = 10
)

// planTime is Plan for a time.
func (c *Catalog) planTime(ctx context.Context, at time.Time, id archive.ID) (*Plan, error) {
	timelines, err := c.eligible(id)
	if err != nil {
		return nil, err
	}
	having := slices.DeleteFunc(slices.Clone(timelines), func(t *Timeline) bool { return !t.spans(at) })
	if len(having) == 0 {
		having = slices.DeleteFunc(slices.Clone(timelines), func(t *Timeline) bool { return !t.wentBackNear(at) })
	}
	if len(having) == 0 {
		return nil, notCovered(periodsOf(timelines), Moment{Time: at})
	} else if len(having) > 1 {
		return nil, ambiguous(fmt.Sprintf("several timelines contain %s, according to their clocks", ShowTime(at)), having)
	}
	t := having[0]
	for _, earlier := range timelines {
		if _, noted := t.tookOver(earlier); noted && earlier.End().Time.After(at) {
			return nil, ambiguous(fmt.Sprintf("a clock was wrong, "+
				"because the timeline that contains %s began after another timeline that ends later",
				ShowTime(at)), []*Timeline{earlier, t})
		}
	}
	k, err := c.cut(ctx, t, at, usualSkew)
	if err == nil && k.isAmbiguous() && k.skew > usualSkew {
		k, err = c.cut(ctx, t, at, k.skew+usualSkew) // to offer the entry that each clock means
	}
	if err == nil {
		err = k.check(t)
	}
	if err != nil {
		return nil, err
	}
	last := k.stamps[k.sure]
	p := c.plan(last.period, Moment{Index: last.Index})
	if k.skew > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("a clock went back by %s at entry %d, "+
			"so the times in this timeline may be off by that much. Check that the restored point in time is the one you want",
			k.skew.Round(time.Second), k.stepped))
	}
	return p, nil
}

// spans says whether a timeline has stamps on both sides of a time. Without a WAL archive, it only has those of
// snapshots.
func (t *Timeline) spans(at time.Time) bool {
	var early, late bool
	for _, p := range t.periods {
		if t.ID == 0 {
			early = false
			late = false
		}
		for _, s := range nameStamps(p) {
			early = early || !s.Time.After(at)
			late = late || !s.Time.Before(at)
		}
		if early && late {
			return true
		}
	}
	return false
}

// wentBackNear says whether a clock of a timeline was set back to a little after a time. The entries before that stamp
// may then be of that time, although all names are later.
func (t *Timeline) wentBackNear(at time.Time) bool {
	for _, p := range t.periods {
		names := nameStamps(p)
		for i, s := range names[1:] {
			if names[i].Time.Sub(s.Time) > maxDisorder && s.Time.After(at) && s.Time.Sub(at) <= usualSkew {
				return true
			}
		}
	}
	return false
}

// cut is the position of a time among the stamps of a timeline.
type cut struct {
	at     time.Time
	stamps []stamp
	// sure is the last stamp that is before the time by all clocks, or -1. maybe is the last one that may be.
	sure, maybe int
	// skew is the largest step back among the stamps, or 0. stepped is its entry.
	skew    time.Duration
	stepped uint64
}

// cut reads the entries near a time, and finds the position of that time among them.
func (c *Catalog) cut(ctx context.Context, t *Timeline, at time.Time, near time.Duration) (*cut, error) {
	s := stamper{log: c.Log, at: at, near: near}
	for _, p := range t.periods {
		if err := s.addPeriod(ctx, p); err != nil {
			return nil, err
		}
	}
	k := &cut{at: at, stamps: s.stamps}
	lags, leads := k.contradictions()
	for k.sure = -1; k.sure+1 < len(k.stamps) && !k.late(k.sure+1); {
		k.sure++
	}
	k.maybe = k.sure
	for i := k.sure + 1; i < len(k.stamps); i++ {
		if lags[i] && !k.late(i) {
			k.maybe = i
		}
	}
	for k.sure >= 0 && lags[k.sure] {
		k.sure--
	}
	for k.maybe+1 < len(k.stamps) && leads[k.maybe+1] {
		k.maybe++
	}
	return k, nil
}

func (k *cut) late(i int) bool { return k.stamps[i].Time.After(k.at) }

// contradictions says of each stamp whether one before it is later, and whether one after it is earlier.
func (k *cut) contradictions() (lags, leads []bool) {
	n := len(k.stamps)
	lags = make([]bool, n)
	leads = make([]bool, n)
	highest := k.stamps[0].Time
	for i, s := range k.stamps {
		back := highest.Sub(s.Time)
		lags[i] = back > maxDisorder
		if lags[i] && back > k.skew {
			k.skew = back
			k.stepped = s.Index
		}
		if back < 0 {
			highest = s.Time
		}
	}
	lowest := k.stamps[n-1].Time
	for i, s := range slices.Backward(k.stamps) {
		leads[i] = s.Time.Sub(lowest) > maxDisorder
		if s.Time.Before(lowest) {
			lowest = s.Time
		}
	}
	return lags, leads
}

// isAmbiguous says whether the clocks leave a choice of entries.
func (k *cut) isAmbiguous() bool {
	if k.sure >= k.maybe {
		return false
	}
	return k.sure < 0 || k.stamps[k.sure].Index != k.stamps[k.maybe].Index
}

// check returns nil if the time means the entry of the stamp sure, and that entry can be restored.
func (k *cut) check(t *Timeline) error {
	choice := func(i int) Choice { return Choice{t.ID, k.stamps[i].Edge, k.stamps[i].period.Snapshots[0].Name} }
	if k.isAmbiguous() {
		first := max(k.sure, 0)
		choices := []Choice{choice(first)}
		for i := first + 1; i < k.maybe && len(choices) < maxChoices-1; i++ {
			if !k.late(i) && k.late(i+1) {
				choices = append(choices, choice(i))
			}
		}
		return Offer(fmt.Errorf("%w: a clock was wrong by about %s, so the WAL entries %d to %d may have been written before or after "+
			"%s. Choose an entry or a revision instead of a time",
			ErrAmbiguous, k.skew.Round(time.Second), k.stamps[first].Index+1, k.stamps[k.maybe].Index, ShowTime(k.at)), append(choices, choice(k.maybe))...)
	}
	if k.sure < 0 {
		return Offer(fmt.Errorf("%w: %s is before the first snapshot", ErrNotCovered, ShowTime(k.at)), choice(0))
	}
	if k.maybe+1 == len(k.stamps) {
		return nil
	}
	last := k.stamps[k.sure]
	next := k.stamps[k.maybe+1]
	switch {
	case last.Index == next.Index, last.Time.Equal(k.at):
	case last.period != next.period:
		return Offer(fmt.Errorf("%w: %s is in a gap between two restorable periods",
			ErrNotCovered, ShowTime(k.at)), choice(k.sure), choice(k.maybe+1))
	case next.unread != nil:
		return Offer(next.unread, append([]Choice{choice(k.sure)}, t.snapshotAfter(last.Index)...)...)
	case next.untimed:
		return Offer(fmt.Errorf("%w: the entries %d to %d include writes from an etcd member. "+
			"These writes have no timestamp, so they may have happened before or after %s",
			ErrAmbiguous, last.Index+1, next.Index, ShowTime(k.at)), choice(k.sure), choice(k.maybe+1))
	}
	return nil
}
