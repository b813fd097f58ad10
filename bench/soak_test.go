// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io"
	"strings"
	"testing"
)

// TestSoakFaults has one short day of each fault.
func TestSoakFaults(t *testing.T) {
	t.Parallel()
	cfg, err := parse([]string{"-soak=50s", "-soak-day=10s", "-dir=" + t.TempDir(), "-peers=keelson"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(t.Context(), cfg, &out, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	wanted := []string{"after 120 compactions, a restore has all 1200 objects", "growth was not judged"}
	for _, fault := range soakFaults {
		wanted = append(wanted, fault.name)
	}
	for _, want := range wanted {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
}

func TestSoakFindsGrowth(t *testing.T) {
	for name, c := range map[string]struct {
		goroutines func(day int) int
		fails      bool
	}{
		"flat":             {func(int) int { return 100 }, false},
		"fills up":         {func(day int) int { return 10 * min(day, 10) }, false},
		"a peak":           {func(day int) int { return 100 + day/29*500 }, false},
		"one for each day": {func(day int) int { return 100 + day }, true},
		"no such metric":   {func(int) int { return 0 }, true},
	} {
		var days []soakFigures
		for day := range daysToJudge {
			figures := soakFigures{}
			for _, column := range soakColumns {
				figures[column.name] = 1
			}
			figures["goroutines"] = float64(c.goroutines(day))
			days = append(days, figures)
		}
		if err := checkGrowth(days, io.Discard); (err != nil) != c.fails {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}
