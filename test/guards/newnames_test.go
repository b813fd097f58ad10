// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package guards

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// newNamesFile lists the exported names that are new since listedRelease.
const newNamesFile = "testdata/new-names.txt"

// namesIn returns the first word of each line that is no comment.
func namesIn(text string) map[string]bool {
	names := map[string]bool{}
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			names[words[0]] = true
		}
	}
	return names
}

// newNames returns the names that an older listing does not have, below the directory of their module.
func (l *listing) newNames(module, older string) (names []string) {
	old := namesIn(older)
	for name := range namesIn(l.String()) {
		if !old[name] {
			names = append(names, path.Join(module, name))
		}
	}
	return names
}

// unlisted compares the new names with their list, and says what to do about each difference.
func unlisted(names []string, list string) (advice []string) {
	listed := namesIn(list)
	for _, name := range names {
		if !listed[name] {
			advice = append(advice, "unexport "+name+", move it below an internal directory, or add it to test/guards/"+newNamesFile)
		}
		delete(listed, name)
	}
	for name := range listed {
		advice = append(advice, "remove "+name+" from test/guards/"+newNamesFile+": it is gone, or released")
	}
	slices.Sort(advice)
	return advice
}

func TestNewNamesGuard(t *testing.T) {
	t.Parallel()
	current := listAPI(t, write(t, t.TempDir(), map[string]string{
		"go.mod":            "module example.com/m\n\ngo 1.26\n",
		"a/a.go":            "package a\ntype Old struct{ Field, field int }\nfunc (Old) Method() {}\nfunc Listed() {}\nfunc New() {}\n",
		"a/internal/c/c.go": "package c\nfunc Hidden() {}\n",
		"b/b.go":            "package b\n",
	}))
	names := current.newNames(".", "a package\na.Old struct\n")
	var got []string
	for _, advice := range unlisted(names, "# a.New\n\na.Listed\r\na.Gone\n") {
		got = append(got, strings.Join(strings.Fields(advice)[:2], " "))
	}
	want := []string{"remove a.Gone", "unexport a.New,", "unexport a.Old.Field,", "unexport a.Old.Method,", "unexport b,"}
	if !slices.Equal(got, want) {
		t.Errorf("the advice is %q, want %q", got, want)
	}
}
