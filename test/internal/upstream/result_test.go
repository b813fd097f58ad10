// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"
)

// result counts the tests of a suite by their outcome: PASS, SKIP or FAIL.
type result struct {
	tests map[string]int // the functions
	// cases are the tests and subtests that have no subtests. A function also passes if all its cases are skipped.
	cases  map[string]int
	failed []string
}

// mostNames of failed tests are reported.
const mostNames = 20

var outcomeLine = regexp.MustCompile(`(?m)^ *--- (PASS|SKIP|FAIL): (\S+) \(`)

// resultOf reads the output of "go test -v".
func resultOf(output string) result {
	outcomes := outcomeLine.FindAllStringSubmatch(output, -1)
	hasSubtests := map[string]bool{}
	for _, line := range outcomes {
		for parent := path.Dir(line[2]); parent != "."; parent = path.Dir(parent) {
			hasSubtests[parent] = true
		}
	}
	r := result{tests: map[string]int{}, cases: map[string]int{}}
	for _, line := range outcomes {
		outcome, name := line[1], line[2]
		if !strings.Contains(name, "/") {
			r.tests[outcome]++
		}
		if !hasSubtests[name] {
			r.cases[outcome]++
		}
		if outcome == "FAIL" && len(r.failed) < mostNames {
			r.failed = append(r.failed, name)
		}
	}
	return r
}

func (r result) String() string {
	return fmt.Sprintf("%d tests pass, %d skip themselves, %d fail (cases: %d, %d, %d)",
		r.tests["PASS"], r.tests["SKIP"], r.tests["FAIL"], r.cases["PASS"], r.cases["SKIP"], r.cases["FAIL"])
}

// verdict returns why a suite has not passed, or nil. exit is the error of its process.
func (r result) verdict(exit error) error {
	switch {
	case len(r.failed) > 0:
		return fmt.Errorf("tests have failed, first these:\n%s", strings.Join(r.failed, "\n"))
	case exit != nil:
		return fmt.Errorf("the suite has ended with %w", exit)
	case r.cases["PASS"] == 0:
		return errors.New("the suite has run no test")
	}
	return nil
}

func TestVerdict(t *testing.T) {
	const passed = "--- PASS: TestA (0.1s)\n"
	for _, c := range []struct {
		output string
		exit   error
		want   string
	}{
		{passed + "--- SKIP: TestB (0s)\n", nil, "<nil>"},
		{"PASS\n", nil, "no test"},
		{passed + "    --- SKIP: TestA/b/c (0s)\n", nil, "no test"},
		{passed + "--- FAIL: TestB (0s)\n", errors.New("exit status 1"), "TestB"},
		{passed + "fatal error: out of memory\n", errors.New("exit status 2"), "exit status 2"},
	} {
		if got := fmt.Sprint(resultOf(c.output).verdict(c.exit)); !strings.Contains(got, c.want) {
			t.Errorf("%q: the verdict is %q, want %q", c.output, got, c.want)
		}
	}
}
