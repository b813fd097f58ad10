// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	cron "github.com/netresearch/go-cron"

	"keelson.io/keelson/internal/cmdline"
)

// Times are the times of a schedule, in the machine's time zone.
type Times struct{ cron.Schedule }

// parser reads expressions as cron does: if both the day of the month and that of the week are restricted, one of them
// is enough. A step may span its whole field, as in "0 */24 * * *".
var parser = cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.DowOrDom | cron.LenientSteps)

// ParseTimes reads a cron expression of five fields (minute, hour, day of the month, month, day of the week), or
// "@hourly", "@daily", "@weekly", "@monthly", or "@every" and an age of at least a second, such as 6h or 1d.
func ParseTimes(text string) (Times, error) {
	words := splitSchedule(text)
	s, err := parser.Parse(strings.Join(words, " "))
	if err != nil {
		return Times{}, fmt.Errorf("the schedule %q is invalid: %w. "+
			"Pass a cron expression such as \"0 * * * *\", or a shorthand such as @hourly or \"@every 6h\"", text, err)
	}
	if err := checkSteps(words); err != nil {
		return Times{}, fmt.Errorf("the schedule %q would not run at the interval that it suggests: %w. "+
			"Pass an interval such as \"@every 48h\" instead", text, err)
	}
	if s.Next(time.Unix(0, 0)).IsZero() {
		return Times{}, fmt.Errorf("the schedule %q would never run. Check its day and month", text)
	}
	return Times{s}, nil
}

// splitSchedule returns the words of a schedule as cron's parser needs them: @Daily in lower case, and 1d in hours.
func splitSchedule(text string) []string {
	words := strings.Fields(text)
	for i, word := range words {
		if word[0] == '@' {
			words[i] = strings.ToLower(word)
		}
		if words[i] == "@every" { // cron's parser knows no days
			if d, err := cmdline.ParseAge(strings.Join(words[i+1:], " ")); err == nil {
				return append(words[:i+1], d.String())
			}
		}
	}
	return words
}

// fields are those of a cron expression, with the number of their values.
var fields = []struct {
	name   string
	values int
}{{"minutes", 60}, {"hours", 24}, {"days of a month", 31}, {"months", 12}, {"days of a week", 7}}

var stepPattern = regexp.MustCompile(`/\+?(\d+)`)

// checkSteps refuses a step that is longer than its field. cron begins anew with each hour, so "*/90 * * * *" is
// hourly.
func checkSteps(words []string) error {
	if len(words) < len(fields) || slices.ContainsFunc(words, func(word string) bool { return word[0] == '@' }) {
		return nil
	}
	for i, word := range words[len(words)-len(fields):] { // a time zone may come first
		for _, found := range stepPattern.FindAllStringSubmatch(word, -1) {
			if step, err := strconv.Atoi(found[1]); err != nil || step > fields[i].values {
				return fmt.Errorf("the step %s is larger than the %d %s after which cron starts over",
					found[1], fields[i].values, fields[i].name)
			}
		}
	}
	return nil
}
