// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"errors"
	"fmt"
	"time"
)

// zonesApart is the largest difference between two zones. A date without a year that is no further ahead was meant for
// this year, by somebody in another zone.
const zonesApart = 26 * time.Hour

// resolve returns the time that the parts name. A missing day or year is the last one that fits, and a day without a
// time of day stands for its beginning.
func (w *timeParts) resolve(now time.Time) (time.Time, error) {
	zone, err := w.location(now)
	if err != nil {
		return time.Time{}, err
	}
	now = now.In(zone)
	wall, err := w.wall(now)
	if err != nil {
		return time.Time{}, err
	}
	if w.has(partWeekday) && wall.Weekday() != w.weekday {
		return time.Time{}, fmt.Errorf("%s is a %s, not a %s", wall.Format(time.DateOnly), wall.Weekday(), w.weekday)
	}
	found := instants(wall, zone)
	switch {
	case len(found) == 0 && !w.has(partClock): // the clocks skip midnight
		return earliest(wall, zone), nil
	case len(found) == 0:
		return time.Time{}, fmt.Errorf("the time %s does not exist, because the clocks skip it when they change for daylight saving "+
			"time. Pass another time, or add a UTC offset",
			wall.Format(time.DateTime))
	case len(found) == 2 && w.has(partClock) && !found[1].After(now):
		return time.Time{}, fmt.Errorf("this time is ambiguous, because it occurs twice when daylight saving time ends. Write %q or %q",
			found[0].Format(shown), found[1].Format(shown))
	}
	return found[0], nil
}

// wall returns what calendar and clock show at the time, as if it were in UTC. now is in the time's zone.
func (w *timeParts) wall(now time.Time) (time.Time, error) {
	on := func(year int, month time.Month, day int) time.Time {
		return time.Date(year, month, day, w.hour, w.minute, w.second, w.nano, time.UTC)
	}
	if !w.has(partMonth) {
		wall := on(now.Year(), now.Month(), now.Day()+w.daysAhead)
		if !w.has(partRelativeDay) && earliest(wall, now.Location()).After(now) {
			wall = wall.AddDate(0, 0, -1)
		}
		return wall, nil
	}
	first := w.year
	last := w.year
	if !w.has(partYear) {
		first = now.Year() - 8 // leap years are at most 8 years apart
		last = now.Year() + 1
	}
	for year := last; year >= first; year-- {
		wall := on(year, time.Month(w.month), w.day)
		exists := int(wall.Month()) == w.month && wall.Day() == w.day
		if !exists {
			continue
		}
		if w.has(partYear) || earliest(wall, now.Location()).Sub(now) <= zonesApart {
			return wall, nil
		}
	}
	return time.Time{}, errors.New("this date does not exist. Write dates in the order year, month, day")
}

// earliest returns when the clocks of a zone first show wall, or would have without their change.
func earliest(wall time.Time, zone *time.Location) time.Time {
	if found := instants(wall, zone); len(found) > 0 {
		return found[0]
	}
	_, offset := wall.AddDate(0, 0, -1).In(zone).Zone()
	return wall.Add(-time.Duration(offset) * time.Second).In(zone)
}
