// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Policy says which snapshots Prune keeps. The zero value keeps all.
//
// Its text form is "all", or a list of terms, separated by commas, each unit at most once:
//
//	policy = "all" | term { "," term }
//	term   = count [ unit ]        count is 1 or more
//	unit   = "h" | "d" | "w"
//
// A count without a unit keeps that many of the newest snapshots. With a unit it keeps the newest snapshot of each of
// the last hours, days or weeks that have one. Hours and days are those of UTC, and a week begins on Monday. A
// snapshot is kept if any term keeps it, and the newest is always kept. Snapshots from the future were made by a wrong
// clock: they do not count, and stay until their time has come. So "24h,7d,4w" keeps 24 hourly, 7 daily and 4
// weekly snapshots, and "3,7d" keeps the newest three and 7 daily ones. Hours without a snapshot do not count:
// nothing is removed because the schedule did not run.
type Policy struct{ Last, Hourly, Daily, Weekly int }

// ParsePolicy reads the text form. An empty text is an error, because an empty variable of the environment counts as
// unset: it would not keep all.
func ParsePolicy(text string) (Policy, error) {
	var p Policy
	if strings.TrimSpace(text) == "all" {
		return p, nil
	}
	counts := map[string]*int{"": &p.Last, "h": &p.Hourly, "d": &p.Daily, "w": &p.Weekly}
	for term := range strings.SplitSeq(strings.TrimSuffix(strings.TrimSpace(text), ","), ",") {
		term = strings.TrimSpace(term)
		digits := strings.TrimRight(term, "hdw")
		count, known := counts[term[len(digits):]]
		n, err := strconv.Atoi(digits)
		if !known || err != nil || n < 1 || *count != 0 {
			return Policy{}, fmt.Errorf("the retention %q is invalid. "+
				"Pass a list such as 24h,7d,4w (24 hourly, 7 daily and 4 weekly snapshots), "+
				"a plain number to keep that many of the newest snapshots, or \"all\" to keep every snapshot", text)
		}
		*count = n
	}
	return p, nil
}

// keep says of each snapshot, given the oldest first, whether the policy keeps it.
func (p Policy) keep(snapshots []Snapshot) []bool {
	keep := make([]bool, len(snapshots))
	if p == (Policy{}) {
		p.Last = len(snapshots)
	}
	periods := []struct {
		left int
		of   func(time.Time) time.Time // the beginning of a time's period
		last time.Time
	}{
		{left: p.Hourly, of: func(t time.Time) time.Time { return t.Truncate(time.Hour) }},
		{left: p.Daily, of: func(t time.Time) time.Time { return t.Truncate(24 * time.Hour) }},
		// The zero time, from which Truncate counts, is a Monday.
		{left: p.Weekly, of: func(t time.Time) time.Time { return t.Truncate(7 * 24 * time.Hour) }},
	}
	for i := len(snapshots) - 1; i >= 0; i-- {
		keep[i] = len(snapshots)-i <= max(p.Last, 1)
		for j := range periods {
			period := &periods[j]
			if start := period.of(snapshots[i].Time.UTC()); period.left > 0 && !start.Equal(period.last) {
				keep[i], period.last = true, start
				period.left--
			}
		}
	}
	return keep
}
