// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"keelson.io/keelson/internal/cmdline"
)

// MomentHelp says what the flags accept that name a point in time.
const MomentHelp = "14:05, 2026-12-23T14:05, yesterday, -2h, 7d or rev:REVISION"

// shown is the form of times in errors. ParseMoment reads it.
const shown = "2006-01-02 15:04:05 -0700"

var (
	errForm = errors.New("a point in time must look like " + MomentHelp)

	bareNumber  = regexp.MustCompile(`^\d+$`)
	unixSeconds = regexp.MustCompile(`^@(\d{1,11})(?:\.(\d{1,9}))?$`)
)

// ShowTime returns a time for a message, in a form that ParseMoment reads. It has the zone, because the user may be in
// another one.
func ShowTime(t time.Time) string { return t.Local().Format(time.DateTime + " MST") }

// ParseMoment returns the point in time that a flag names, or otherwise if the flag is not given.
func ParseMoment(flag, text string, otherwise Moment) (Moment, error) {
	// The newest revision is exact, also if the member's clock is ahead of this one.
	isNow := strings.EqualFold(strings.TrimSpace(cmdline.Clean(text)), "now")
	namesNewest := isNow && otherwise == Newest
	if text == "" || namesNewest {
		return otherwise, nil
	}
	return ParseMomentAt(flag, text, time.Now())
}

// ParseMomentAt returns the point in time that a flag names, relative to now.
func ParseMomentAt(flag, text string, now time.Time) (Moment, error) {
	m, err := parseMoment(strings.Join(strings.Fields(cmdline.Clean(text)), " "), now)
	if err != nil {
		return Moment{}, fmt.Errorf("--%s %s: %w", flag, text, err)
	}
	return m, nil
}

// parseMoment reads a point in time that is not after now. The zone of now is the local one.
func parseMoment(text string, now time.Time) (Moment, error) {
	if number, ok := strings.CutPrefix(strings.ToLower(text), "rev:"); ok {
		revision, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
		if err != nil || revision <= 0 {
			return Moment{}, errForm
		}
		return Moment{Revision: revision}, nil
	}
	if bareNumber.MatchString(text) {
		return Moment{}, fmt.Errorf("a number alone is ambiguous. If you mean a revision, write rev:%s. Otherwise, %w",
			text, errForm)
	}
	at, err := parseTime(strings.TrimPrefix(text, "~"), now) // history marks an approximate time with a tilde
	if err != nil {
		return Moment{}, err
	}
	if at.After(now) {
		return Moment{}, fmt.Errorf("%s is in the future (it is now %s). "+
			"A time without a zone is read in this machine's time zone",
			at.In(now.Location()).Format(shown), now.Format(shown+" MST"))
	}
	return Moment{Time: at}, nil
}

// parseTime reads a time, or the distance to it.
func parseTime(text string, now time.Time) (time.Time, error) {
	if distance, ok := parseDistance(text); ok {
		return now.Add(distance), nil
	}
	if found := unixSeconds.FindStringSubmatch(text); found != nil {
		seconds, err := strconv.ParseInt(found[1], 10, 64)
		return time.Unix(seconds, int64(nanoseconds(found[2]))), err
	}
	w, err := readWords(text)
	if err != nil {
		return time.Time{}, err
	}
	return w.resolve(now)
}

// parseDistance reads "now" or an age. The result is negative, unless the text points ahead, as +2h and "in 2h" do.
func parseDistance(text string) (distance time.Duration, ok bool) {
	if strings.EqualFold(text, "now") {
		return 0, true
	}
	text = strings.TrimSuffix(text, " ago")
	direction := time.Duration(-1)
	for _, start := range []struct {
		prefix    string
		direction time.Duration
	}{{"-", -1}, {"now-", -1}, {"+", 1}, {"now+", 1}, {"in ", 1}} {
		if rest, ok := strings.CutPrefix(text, start.prefix); ok {
			text = rest
			direction = start.direction
			break
		}
	}
	if article, rest, _ := strings.Cut(text, " "); article == "a" || article == "an" {
		text = "1 " + rest
	}
	d, err := cmdline.ParseAge(text)
	return direction * d, err == nil && d >= 0
}
