// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func zoned(t testing.TB, zone, text string) time.Time {
	t.Helper()
	location, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return at.In(location)
}

// check compares each text with a time in UTC, or with a part of an error after "!".
func check(t *testing.T, now time.Time, cases map[string][]string) {
	t.Helper()
	for want, texts := range cases {
		for _, text := range texts {
			m, err := parseMoment(text, now)
			if cause, refused := strings.CutPrefix(want, "!"); refused {
				if err == nil || !strings.Contains(err.Error(), cause) {
					t.Errorf("%q is %v, %v, want an error with %q", text, m.Time, err, cause)
				}
			} else if got := m.Time.UTC().Format("2006-01-02 15:04:05.999999999"); err != nil || got != want {
				t.Errorf("%q is %s, %v, want %s", text, got, err, want)
			}
		}
	}
}

func TestForms(t *testing.T) {
	check(t, zoned(t, "Europe/Berlin", "2026-12-23T14:30:00+01:00"), map[string][]string{
		"2026-12-23 13:30:00": {"now", "0s", "14:30"},
		"2026-12-23 12:30:00": {"1h", "-1h", "1h ago", "an hour ago", "60 minutes ago", "now-1h", "-1 hour", "1:30pm", "today 13:30"},
		"2026-12-16 13:30:00": {"7d", "1w", "-6d24h", "1 week ago"},
		"2026-12-21 23:00:00": {"yesterday", "Yesterday", "2026-12-22", "Dec 22", "22 December 2026", "yesterday 12am"},
		"2026-12-22 23:00:00": {"today"},
		"2026-12-22 13:05:03": {
			"2026-12-22T22:05:03+0900", "2026-12-22 22:05:03+09:00", "2026-12-22 22:05:03 +09", "2026-12-22t13:05:03z",
			"2026-12-22 13:05:03 UTC", "2026-12-22 13:05:03 utc", "2026-12-22 22:05:03 Asia/Tokyo", "2026-12-22 18:35:03 +0530",
			"2026-12-22 09:35:03-03:30", "2026-12-22 21:05:03 +0800 CST", "2026-12-22 17:05:03 +0400 +04 m=+0.001",
			"Tue Dec 22 14:05:03 CET 2026", "Tue Dec 22 10:05:03 PM JST 2026", "Tue 22 Dec 2026 08:05:03 AM EST",
			"Tue Dec 22 10:05:03 -03 2026", "Tue, 22 Dec 2026 13:05:03 +0000", "Tue 2026-12-22 14:05:03 CET", "Dec 22 14:05:03",
			"2026/12/22 14:05:03", "@1797944703", "yesterday 14:05:03", "~Dec 22 14:05:03", "22:05:03 Etc/GMT-9 yesterday",
			"20261222T130503Z", "20261222T130503Z-cdf818194e3a8c32-01f4a1b2", "20261222T130503Z-cdf818194e3a8c32-01f4a1b2.db.zst",
			"2026-12-22T13:05:03Z (of the file)", "2026-12-22T13:05:03Z, 24h ago",
		},
		"2026-12-22 13:05:03.25": {
			"I1222 14:05:03.250000", "1222 14:05:03.25", "2026-12-22T13:05:03.250Z", "2026-12-22T14:05:03,250000000+01:00",
			"Dec 22 14:05:03.250000", "@1797944703.25",
		},
		"2026-12-22 15:00:00": {"16:00", "00:00 +0900"},
		"2025-12-30 11:00:00": {"Dec 30 12:00"},
		"2024-02-29 11:00:00": {"Feb 29 12:00"},
		"!in the future (it is now 2026-12-23 14:30:00 +0100 CET": {
			"2026-12-23T14:31", "Dec 23 16:20", "Dec 24 09:00", "today 15:00", "tomorrow", "+2h", "in 2 hours", "2027-01-01", "@99999999999",
		},
		"!rev:1234":            {"1234"},
		"!Write -0600 or":      {"2026-12-22 12:00 CST"},
		"!zone XYZ is unknown": {"12:00 XYZ"},
		"!is unknown":          {"12:00 Mars/Olympus"},
		"!is a Tuesday":        {"Mon Dec 22 14:05:03 2026"},
		"!date does not exist": {"2026-02-30", "2026-22-12", "Feb 30"},
		"!1970":                {"0001-01-01T00:00:00Z"},
		"!must look like": {
			"", "-", "~", "rev:0", "rev:x", "24:00", "12:60", "13:00 pm", "01/02/2026", "Dec", "Monday", "UTC", "1 month ago", "--2h",
			"12:00 13:00", "12:00 +0100 +0200", "yesterday Dec 22", "12:00 +2500", "12:00 2026",
		},
	})
	check(t, zoned(t, "America/Chicago", "2026-07-01T12:00:00Z"), map[string][]string{
		"2026-01-05 18:00:00": {"2026-01-05 12:00 CST"}, "2026-06-05 17:00:00": {"2026-06-05 12:00 CDT"},
	})
	check(t, zoned(t, "UTC", "2026-12-31T23:00:00Z"), map[string][]string{"!future": {"Jan 01 00:50"}})
}

func TestDaylightSavingTime(t *testing.T) {
	check(t, zoned(t, "Europe/Berlin", "2026-10-25T12:00:00+01:00"), map[string][]string{
		`!"2026-10-25 02:30:00 +0200" or "2026-10-25 02:30:00 +0100"`: {"02:30", "Oct 25 02:30", "2026-10-25 02:30 Europe/Berlin"},

		"!skip":               {"2026-03-29 02:30"},
		"2026-10-25 00:30:00": {"02:30 CEST", "2026-10-25 02:30:00 +0200"},
		"2026-10-25 01:30:00": {"02:30 CET"},
		"2026-10-24 11:00:00": {"1d", "13:00"},
		"2026-10-23 22:00:00": {"yesterday"},
	})
	// The second 02:30 has not come yet.
	check(t, zoned(t, "Europe/Berlin", "2026-10-25T02:10:00+01:00"), map[string][]string{"2026-10-25 00:30:00": {"02:30"}})
	// Havana changes its clocks at midnight.
	check(t, zoned(t, "America/Havana", "2026-12-01T12:00:00Z"), map[string][]string{
		"2026-03-08 05:00:00": {"2026-03-08"}, "2026-11-01 04:00:00": {"2026-11-01"},
	})
}

// TestLayoutsComeBack prints random times of the last year in several zones, and reads them.
func TestLayoutsComeBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, zone := range []string{"UTC", "Europe/Dublin", "America/Los_Angeles", "Asia/Kathmandu", "Australia/Lord_Howe", "Asia/Shanghai"} {
		now := zoned(t, zone, "2026-12-23T14:30:00Z")
		for range 40 {
			at := now.Add(-time.Duration(random.IntN(360*24*60)) * time.Minute)
			for _, layout := range []string{
				time.UnixDate, time.RFC1123, time.RFC1123Z, time.RFC3339Nano, time.StampMicro, time.DateTime, shown, shown + " MST",
				"Jan 02 15:04", "I0102 15:04:05.000000", "Mon 02 Jan 2006 03:04:05 PM MST",
			} {
				text := at.Format(layout)
				m, err := parseMoment(text, now)
				offeredInError := err != nil && strings.Contains(err.Error(), at.Format(shown))
				if !m.Time.Equal(at) && !offeredInError {
					t.Errorf("%s: %q is %v, %v", zone, text, m.Time, err)
				}
			}
		}
	}
}

func TestParseCleansItsText(t *testing.T) {
	at := time.Now().Add(-time.Hour)
	quoted, err := json.Marshal(at)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{string(quoted), at.Format(" Jan  2\u00a015:04:05.999999999 -0700\r\n")} {
		if m, err := ParseMoment("at", text, Newest); err != nil || !m.Time.Equal(at) {
			t.Errorf("%q is %v, %v", text, m, err)
		}
	}
	if m, err := ParseMoment("at", "now", Newest); err != nil || m != Newest {
		t.Errorf("now is %v, %v", m, err)
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"rev:7", "2 hours ago", "Tue Dec 22 10:05:03 PM JST 2026", "I1222 14:05:03.25", "02:30 Europe/Berlin", "@1.5"} {
		f.Add(text)
	}
	now := zoned(f, "Europe/Berlin", "2026-10-25T12:00:00+01:00")
	f.Fuzz(func(t *testing.T, text string) {
		m, err := parseMoment(text, now)
		if err != nil || m.Revision > 0 {
			return
		}
		if m.Time.IsZero() || m.Time.After(now) {
			t.Fatalf("%q is %v", text, m.Time)
		}
		if utc := m.Time.UTC(); utc.Year() >= 1970 {
			if again, err := parseMoment(utc.Format(time.RFC3339Nano), now); err != nil || !again.Time.Equal(utc) {
				t.Errorf("%v is read as %v, %v", utc, again.Time, err)
			}
		}
	})
}
