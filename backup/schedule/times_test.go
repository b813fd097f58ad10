// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"strings"
	"testing"
	"time"
)

// TestSpellingsOfTimes checks that a schedule means what people mean by it, or is refused.
func TestSpellingsOfTimes(t *testing.T) {
	for clean, spellings := range map[string][]string{
		"0 0 * * *":             {"0 */24 * * *", "*/60 0-23/24 * * *", " 0\t0  * * *\r", "@Daily", "@midnight ", "00 00 ? * *"},
		"0 * * * *":             {"*/60 * * * *", "0 */1 * * *", "@HOURLY"},
		"0 0 * * 0":             {"0 0 * * 7", "0 0 * * SUN", "0 0 * * */7"},
		"0 0 1 1 *":             {"0 0 1 */12 *", "0 0 */31 jan *"},
		"@every 6h":             {"@Every  6h"},
		"CRON_TZ=UTC 0 0 * * *": {"TZ=UTC 0 */24 * * *"},
	} {
		for _, text := range spellings {
			want, _ := ParseTimes(clean) // else the test panics
			got, err := ParseTimes(text)
			if err != nil {
				t.Error(err)
				continue
			}
			at := time.Date(2027, time.March, 1, 5, 7, 0, 0, time.Local)
			for range 50 {
				if !got.Next(at).Equal(want.Next(at)) {
					t.Fatalf("%q: after %v comes %v, want %v", text, at, got.Next(at), want.Next(at))
				}
				at = want.Next(at)
			}
		}
	}
	for _, text := range []string{"*/90 * * * *", "0 */48 * * *", "0 1,*/25 * * *", "0 0 */45 * *", "0 0 1 */24 *", "TZ=UTC 0 0 * * */14"} {
		if _, err := ParseTimes(text); err == nil || !strings.Contains(err.Error(), "@every") || !strings.Contains(err.Error(), "the step") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// FuzzTimes checks that a schedule that is accepted has a next time.
func FuzzTimes(f *testing.F) {
	f.Add("0 */24 * * *")
	f.Add("TZ=UTC @every 1h")
	f.Fuzz(func(t *testing.T, text string) {
		if times, err := ParseTimes(text); err == nil && !times.Next(time.Unix(0, 0)).After(time.Unix(0, 0)) {
			t.Errorf("%q never comes", text)
		}
	})
}
