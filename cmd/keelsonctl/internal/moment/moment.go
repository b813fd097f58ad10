// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package moment

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"keelson.io/keelson/cmd/keelsonctl/versions"
)

// Help says what the flags accept that name a moment.
const Help = "14:05, 2026-12-23T14:05, -2h or rev:REVISION"

// Parse returns the moment that a flag names, or otherwise if the flag is not given.
func Parse(flag, text string, otherwise versions.Moment) (versions.Moment, error) {
	if text == "" {
		return otherwise, nil
	}
	if number, ok := strings.CutPrefix(text, "rev:"); ok {
		if revision, err := strconv.ParseInt(number, 10, 64); err == nil && revision > 0 {
			return versions.Moment{Revision: revision}, nil
		}
	} else if at, ok := parseTime(text, time.Now()); ok {
		return versions.Moment{Time: at}, nil
	}
	return versions.Moment{}, fmt.Errorf("--%s %s: the moment must be like %s", flag, text, Help)
}

// parseTime reads a time in the local zone unless it has another one, or the time since then. A time of day is the last
// one before now.
func parseTime(text string, now time.Time) (time.Time, bool) {
	if ago, err := time.ParseDuration(strings.TrimPrefix(text, "-")); err == nil {
		return now.Add(-ago), true
	}
	for _, layout := range []string{"15:04", time.TimeOnly} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			at := time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), 0, now.Location())
			if at.After(now) {
				at = at.AddDate(0, 0, -1)
			}
			return at, true
		}
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return at, true
		}
	}
	return time.Time{}, false
}
