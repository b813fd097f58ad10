// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cmdline

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

const day = 24 * time.Hour

// units have the lengths of kubectl's column AGE. A month has no one length, and so is not among them.
var units = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": day, "day": day, "w": 7 * day, "week": 7 * day, "y": 365 * day, "year": 365 * day,
}

var term = regexp.MustCompile(`^(\d+(?:\.\d+)?) *([A-Za-z]+) *`)

// ParseAge reads what time.ParseDuration reads, and also 7d, 1w, 2d3h and "2 hours 30 min". A day has 24 hours.
func ParseAge(text string) (time.Duration, error) {
	rest := strings.TrimSpace(text)
	if d, err := time.ParseDuration(rest); err == nil {
		return d, nil
	}
	rest, negative := strings.CutPrefix(rest, "-")
	var sum time.Duration
	for more := true; more; more = rest != "" {
		found := term.FindStringSubmatch(rest)
		if found == nil || unitOf(found[2]) == 0 {
			return 0, fmt.Errorf("%q is not an age such as 90m, 36h, 7d or 2w", text)
		}
		d, ok := multiply(found[1], unitOf(found[2]))
		if !ok || d > math.MaxInt64-sum {
			return 0, fmt.Errorf("the age %q is more than 292 years", text)
		}
		sum += d
		rest = rest[len(found[0]):]
	}
	if negative {
		return -sum, nil
	}
	return sum, nil
}

// unitOf returns the length of a unit, or 0. Only a word may have capitals: 1M is a month or a size.
func unitOf(name string) time.Duration {
	if len(name) > 2 {
		name = strings.TrimSuffix(strings.ToLower(name), "s")
	}
	return units[name]
}

// multiply returns a decimal number of units. A float would lose nanoseconds.
func multiply(number string, unit time.Duration) (d time.Duration, ok bool) {
	base := time.Nanosecond
	name := "ns"
	for _, larger := range []string{"us", "ms", "s"} {
		if unit >= units[larger] {
			base = units[larger]
			name = larger
		}
	}
	d, err := time.ParseDuration(number + name)
	return d * (unit / base), err == nil && d <= math.MaxInt64/(unit/base)
}
