// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"testing"
	"time"
)

func TestIntervalsInDays(t *testing.T) {
	start := time.Date(2026, 12, 23, 0, 0, 0, 0, time.UTC)
	for text, hours := range map[string]time.Duration{"@every 1d": 24, "@Every 1w": 168, "TZ=UTC @every 1d12h": 36, "@every 2 hours": 2} {
		times, err := ParseTimes(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := times.Next(start).Sub(start); got != hours*time.Hour {
			t.Errorf("%s comes after %v", text, got)
		}
	}
	for _, text := range []string{"@every", "@every 0d", "@every -1d", "@every 1 month"} {
		if _, err := ParseTimes(text); err == nil {
			t.Errorf("%s is taken", text)
		}
	}
}
