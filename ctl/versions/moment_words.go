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
)

// part is something that a time may name once.
type part uint

const (
	partYear part = 1 << iota
	partMonth
	partDay
	partWeekday
	partRelativeDay
	partClock
	partHalfOfDay
	partOffset
	partZone
)

// timeParts is a time as its text has it.
type timeParts struct {
	parts                      part
	year, month, day           int
	weekday                    time.Weekday
	daysAhead                  int
	hour, minute, second, nano int
	offset                     int // seconds east of UTC
	zone                       string
}

// has says whether the text names one of the parts.
func (w *timeParts) has(p part) bool { return w.parts&p != 0 }

// rewrites turn the forms that join their parts into words.
var rewrites = []struct {
	pattern *regexp.Regexp
	words   string
}{
	// What follows a time in the commands of snapshot, and in Go's logs.
	{regexp.MustCompile(`( \(of the file\))?(, \w+ ago)?( m=[+-][\d.]+)?$`), ""},
	// The basic form of ISO 8601, with which the name of a snapshot begins.
	{regexp.MustCompile(`^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(?:(Z)-[0-9a-f]{16}-[0-9a-f]{8}[.\w]*$)?`), "$1-$2-$3 $4:$5:$6$7"},
	{regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[Tt]`), "$1 "},
	{regexp.MustCompile(`^[IWEF]?(\d\d)(\d\d) (\d\d:\d\d:\d\d)`), "--$1-$2 $3"}, // klog
	{regexp.MustCompile(`(?i)(^| )(\d\d?) ?([ap]m)\b`), "$1$2:00 $3"},
}

var (
	dateWord     = regexp.MustCompile(`^(\d{4}|-)[-/](\d\d?)[-/](\d\d?)$`) // ISO 8601 has a dash for a missing year
	clockWord    = regexp.MustCompile(`^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?([-+A-Za-z].*)?$`)
	offsetWord   = regexp.MustCompile(`^(?i:UTC|GMT)?([-+])(\d\d?)(?::?([0-5]\d))?$`)
	zoneWord     = regexp.MustCompile(`^(?:[Zz]|(?i:utc|gmt)|[A-Z][A-Za-z]{1,3}[A-Z]|[A-Z][A-Za-z]+(?:/[-+\w]+)+)$`)
	relativeDays = map[string]int{"yesterday": -1, "today": 0, "tomorrow": 1}
)

// readWords reads the parts of a time, in any order.
func readWords(text string) (*timeParts, error) {
	for _, r := range rewrites {
		text = r.pattern.ReplaceAllString(text, r.words)
	}
	w := new(timeParts)
	for word := range strings.FieldsSeq(text) {
		if err := w.read(strings.TrimSuffix(word, ",")); err != nil {
			return nil, err
		}
	}
	dated := w.has(partYear | partMonth | partDay | partWeekday)
	namesOneDay := w.has(partMonth) && w.has(partDay) && !w.has(partRelativeDay)
	switch {
	case dated && !namesOneDay:
		return nil, errForm
	case !dated && !w.has(partRelativeDay|partClock):
		return nil, errForm
	case w.hour > 23 || w.minute > 59 || w.second > 59:
		return nil, fmt.Errorf("the hour, minute or second is out of range, and %w", errForm)
	case w.has(partYear) && w.year < 1970:
		return nil, errors.New("the year must be 1970 or later")
	}
	return w, nil
}

// read takes one word.
func (w *timeParts) read(word string) error {
	lower := strings.ToLower(word)
	if found := dateWord.FindStringSubmatch(word); found != nil {
		w.month = number(found[2])
		w.day = number(found[3])
		if found[1] == "-" {
			return w.note(partMonth | partDay)
		}
		w.year = number(found[1])
		return w.note(partYear | partMonth | partDay)
	}
	if found := clockWord.FindStringSubmatch(word); found != nil {
		w.hour = number(found[1])
		w.minute = number(found[2])
		w.second = number(found[3])
		w.nano = nanoseconds(found[4])
		if err := w.note(partClock); err != nil || found[5] == "" {
			return err
		}
		return w.read(found[5])
	}
	if found := offsetWord.FindStringSubmatch(word); found != nil && number(found[2]) <= 14 {
		offset := number(found[1]+"1") * (number(found[2])*3600 + number(found[3])*60)
		if w.has(partOffset) && offset == w.offset { // Go prints "+0400 +04"
			return nil
		}
		w.offset = offset
		return w.note(partOffset)
	}
	if days, ok := relativeDays[lower]; ok {
		w.daysAhead = days
		return w.note(partRelativeDay)
	}
	for month := time.January; month <= time.December; month++ {
		if isName(word, month.String()) {
			w.month = int(month)
			return w.note(partMonth)
		}
	}
	for day := time.Sunday; day <= time.Saturday; day++ {
		if isName(word, day.String()) {
			w.weekday = day
			return w.note(partWeekday)
		}
	}
	isHalfOfDay := lower == "am" || lower == "pm"
	switch {
	case isHalfOfDay && w.hour >= 1 && w.hour <= 12:
		w.hour %= 12
		if lower == "pm" {
			w.hour += 12
		}
		return w.note(partHalfOfDay)
	case bareNumber.MatchString(word) && len(word) == 4:
		w.year = number(word)
		return w.note(partYear)
	case bareNumber.MatchString(word) && len(word) <= 2:
		w.day = number(word)
		return w.note(partDay)
	case zoneWord.MatchString(word):
		w.zone = word
		return w.note(partZone)
	}
	return errForm
}

// note records parts, and refuses those that the text has named already.
func (w *timeParts) note(p part) error {
	if w.has(p) {
		return errForm
	}
	w.parts |= p
	return nil
}

// isName says whether a word is the name of a month or day, or its first three letters.
func isName(word, name string) bool {
	return strings.EqualFold(word, name) || strings.EqualFold(word, name[:3])
}

// number reads the few digits that a pattern has matched. It is 0 without any.
func number(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// nanoseconds reads the digits after the point of a second.
func nanoseconds(fraction string) int { return number((fraction + "000000000")[:9]) }
