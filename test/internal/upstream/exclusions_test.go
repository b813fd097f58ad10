// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	_ "embed"
	"fmt"
	"strings"
	"testing"
)

//go:embed exclusions.txt
var exclusions string

// excludedOf returns the tests of a suite that a list of exclusions names.
func excludedOf(list, suite string) (tests []string, err error) {
	for line := range strings.Lines(list) {
		words := strings.Fields(line)
		switch {
		case len(words) == 0 || strings.HasPrefix(words[0], "#"):
		case len(words) < 3:
			return nil, fmt.Errorf("exclusions.txt: write the suite, the test and the reason: %q", line)
		case words[0] == suite:
			tests = append(tests, words[1])
		}
	}
	return tests, nil
}

// skipPattern matches whole names, so that an exclusion does not hide a test whose name begins alike.
func skipPattern(tests []string) string {
	var patterns []string
	for _, test := range tests {
		patterns = append(patterns, "^"+strings.ReplaceAll(test, "/", "$/^")+"$")
	}
	return strings.Join(patterns, "|")
}

func TestExclusions(t *testing.T) {
	tests, err := excludedOf("# a b c\n\na TestA/b why\r\nb TestB why\na\tTestC why not", "a")
	check(t, err)
	if got, want := skipPattern(tests), "^TestA$/^b$|^TestC$"; got != want {
		t.Errorf("the pattern is %q, want %q", got, want)
	}
	if _, err := excludedOf("b TestB\n", "a"); err == nil {
		t.Error("an exclusion without a reason is accepted")
	}
	_, err = excludedOf(exclusions, "")
	check(t, err)
}
