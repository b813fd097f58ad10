// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"cmp"
	"fmt"
	"slices"

	"keelson.io/keelson/backup/archive"
)

// State says whether the moments of a Span can be restored.
type State string

// The states. Only the first is good.
const (
	Restorable State = "restorable"
	// Gap: entries are missing, or no snapshot leads to them.
	Gap State = "gap"
	// Forked: two machines have written different entries.
	Forked State = "fork"
	// Late: a snapshot has entries that the WAL archive has not got yet.
	Late State = "late"
)

// Span is a part of a timeline, as people are told of it.
type Span struct {
	Timeline archive.ID `json:"timeline"`
	State    State      `json:"state"`
	From     Edge       `json:"from"`
	To       Edge       `json:"to"`
	// Why is empty for a span that can be restored.
	Why string `json:"why,omitempty"`
}

// Fork returns ErrForked if the names of one timeline's files disagree. The index is the last before the files that do.
func (all Files) Fork() (after uint64, err error) {
	marks := all.Marks()
	for _, f := range all {
		if err := cmp.Or(marks.Check(f.Before), marks.Check(f.After)); err != nil {
			return f.Before.Index, err
		}
	}
	return 0, nil
}

// Spans returns the periods of the WAL archive, and what lies between them, as far as names tell. The timeline that
// ends last comes last. Snapshots whose WAL archive has expired are left out.
func (c *Contents) Spans() []Span {
	ids := c.Files.Timelines()
	periods := c.Periods()
	if n := len(c.Snapshots); n > 0 && c.Snapshots[n-1].Timeline != 0 && !slices.Contains(ids, c.Snapshots[n-1].Timeline) {
		ids = append(ids, c.Snapshots[n-1].Timeline)
	}
	slices.SortStableFunc(ids, func(a, b archive.ID) int { return c.lastTime(a).Compare(c.lastTime(b)) })
	var all []Span
	for _, id := range ids {
		own := slices.DeleteFunc(slices.Clone(periods), func(p Period) bool { return p.Timeline() != id })
		slices.SortStableFunc(own, func(a, b Period) int { return cmp.Compare(a.From().Index, b.From().Index) })
		files := c.Files.Of(id)
		all = append(all, files.cutAtFork(files.spans(id, own))...)
	}
	return all
}

// spans returns those of one timeline. The periods are in the order of the WAL.
func (all Files) spans(id archive.ID, periods []Period) (spans []Span) {
	end := all.End()
	if len(periods) == 0 {
		return []Span{{id, Gap, all[0].edge(), end.edge(), "no snapshot of this timeline is in the backup location"}}
	}
	// Only the last snapshot before the first file can have had a WAL archive that is missed.
	for len(periods) > 1 && periods[0].Files == nil && end != nil && periods[1].From().Index <= all[0].Last() {
		periods = periods[1:]
	}
	for i, p := range periods {
		if i > 0 {
			last := &spans[len(spans)-1]
			switch from := p.From(); {
			case from.Index == last.To.Index: // nothing was written between the two
				last.To = p.To()
				continue
			case end == nil || end.Last() <= last.To.Index:
				return append(spans, Span{id, Late, last.To, periods[len(periods)-1].To(),
					fmt.Sprintf("the WAL archive ends at entry %d, and only snapshots exist after that", last.To.Index)})
			default:
				spans = append(spans, Span{id, Gap, last.To, from, fmt.Sprintf("entry %d is missing from the WAL archive",
					last.To.Index+1)})
			}
		}
		spans = append(spans, Span{Timeline: id, State: Restorable, From: p.From(), To: p.To()})
	}
	if to := spans[len(spans)-1].To; end != nil && end.Last() > to.Index {
		spans = append(spans, Span{id, Gap, to, end.edge(), fmt.Sprintf("entry %d is missing from the WAL archive, "+
			"and there is no later snapshot", to.Index+1)})
	}
	return spans
}

// cutAtFork replaces all that follows a fork by one span.
func (all Files) cutAtFork(spans []Span) []Span {
	after, err := all.Fork()
	if err == nil {
		return spans
	}
	fork := Span{spans[0].Timeline, Forked, spans[0].From, spans[len(spans)-1].To, err.Error()}
	spans = slices.DeleteFunc(spans, func(s Span) bool { return s.From.Index > after })
	if len(spans) == 0 {
		return []Span{fork}
	}
	last := &spans[len(spans)-1]
	if last.To.Index > after {
		last.To = last.From
		for _, f := range all {
			if last.To.Index < f.Last() && f.Last() <= after {
				last.To = f.edge()
			}
		}
	}
	fork.From = last.To
	return append(spans, fork)
}
