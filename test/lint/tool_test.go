// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"strings"
	"testing"
)

func TestToolWires(t *testing.T) {
	parse := func(file, text string) *Source {
		s, err := Parse(file, []byte("package main\n"+text))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	half := strings.Repeat("\n", maxToolLines/2)
	for file, want := range map[string]int{"/b.go": 1, "/b_test.go": 0, "/internal/sql/b.go": 0} {
		if got := checkToolWires([]*Source{parse(toolFolder+"/a.go", half), parse(toolFolder+file, half)}); len(got) != want {
			t.Errorf("%s: %v, want %d findings", file, got, want)
		}
	}
}
