// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"testing"
	"time"
)

func TestParseTime(t *testing.T) {
	zone := time.FixedZone("", 2*3600)
	now := time.Date(2026, 12, 23, 14, 30, 0, 0, zone)
	for text, want := range map[string]string{
		"14:05": "2026-12-23T14:05:00+02:00", "14:30:01": "2026-12-22T14:30:01+02:00", "15:00": "2026-12-22T15:00:00+02:00",
		"-2h": "2026-12-23T12:30:00+02:00", "10m": "2026-12-23T14:20:00+02:00",
		"2026-12-20": "2026-12-20T00:00:00+02:00", "2026-12-20T01:02": "2026-12-20T01:02:00+02:00",
		"2026-12-20 01:02:03": "2026-12-20T01:02:03+02:00", "2026-12-20T01:02:03Z": "2026-12-20T01:02:03Z",
	} {
		if got, err := parseTime(text, now); err != nil || got.Format(time.RFC3339) != want {
			t.Errorf("%s is %v, want %s", text, got, want)
		}
	}
	for _, text := range []string{"", "soon", "25:00", "1234", "rev:7"} {
		if got, err := parseTime(text, now); err == nil {
			t.Errorf("%q is %v", text, got)
		}
	}
}
