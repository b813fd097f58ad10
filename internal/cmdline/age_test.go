// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cmdline

import (
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "90m": 90 * time.Minute, " 7d ": 7 * day, "1w": 7 * day, "2d3h": 51 * time.Hour, "1.5d": 36 * time.Hour,
		"2y45d": 775 * day, "-1d": -day, "2 Hours 30 mins": 150 * time.Minute, "1d1.5ms": day + 1500*time.Microsecond,
	} {
		if got, err := ParseAge(text); err != nil || got != want {
			t.Errorf("%q is %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-", "7", "d", "500M", "1GiB", "1 month", "1d-2h", "1d2", "--1d", "293y", "200y200y", "99999999999999999999d"} {
		if got, err := ParseAge(text); err == nil {
			t.Errorf("%q is %v", text, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("2d3h")
	f.Add("-292 years 1.5 weeks")
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ParseAge(text)
		if err != nil {
			return
		}
		if d < 0 && !strings.Contains(text, "-") {
			t.Errorf("%q is %v", text, d)
		}
		if again, err := ParseAge(d.String()); err != nil || again != d {
			t.Errorf("%v is read as %v, %v", d, again, err)
		}
	})
}
