// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"strings"
	"testing"
)

func TestTable(t *testing.T) {
	for _, test := range []struct {
		table Table
		want  string
	}{
		{Table{Header: []string{"NAME", "SIZE"}, Rows: [][]string{{"größer", "1"}}}, "NAME     SIZE\ngrößer   1\n"},
		{Table{Rows: [][]string{{"日本", "1"}, {"Japan", "2"}}}, "日本    1\nJapan   2\n"},
		{Table{Header: []string{"NAME"}}, "NAME\n"},
		{Table{Rows: [][]string{{"Name:", "x"}, {"Size:", "1 KiB"}}}, "Name:   x\nSize:   1 KiB\n"},
	} {
		var got strings.Builder
		if err := test.table.Write(&got); err != nil || got.String() != test.want {
			t.Errorf("%q, %v; want %q", got.String(), err, test.want)
		}
	}
}

// TestWrap covers terminals that are narrower than an indented line.
func TestWrap(t *testing.T) {
	for width, want := range map[int]string{9: "one three", 5: "one|three", 3: "one|thr|ee", 0: "o|n|e|t|h|r|e|e"} {
		if got := strings.Join(Wrap("one three", width), "|"); got != want {
			t.Errorf("%d columns: %s, want %s", width, got, want)
		}
	}
}

func TestPrint(t *testing.T) {
	value := struct {
		Revision int64 `json:"revision"`
	}{42}
	result := Table{Header: []string{"NAME", "REVISION"}, Rows: [][]string{{"a-long-name", "42"}}}
	for _, test := range []struct {
		format Format
		value  any
		want   string
	}{
		{FormatTable, value, "NAME          REVISION\na-long-name   42\n"},
		{FormatJSON, value, "{\n  \"revision\": 42\n}\n"},
		{FormatYAML, value, "revision: 42\n"},
		{FormatJSON, []int(nil), "[]\n"},
		{FormatYAML, []int(nil), "[]\n"},
	} {
		var out bytes.Buffer
		a := &Env{Streams: Streams{Out: &out}, Output: test.format}
		if err := a.Print(test.value, result); err != nil || out.String() != test.want {
			t.Errorf("%s: %v\n%s", test.format, err, out.String())
		}
	}
}

func TestWideCharacters(t *testing.T) {
	for width, want := range map[int]string{9: "日本語 ab", 8: "日本語|ab", 5: "日本|語 ab", 1: "日|本|語|a|b"} {
		if got := strings.Join(Wrap("日本語 ab", width), "|"); got != want {
			t.Errorf("%d columns: %s, want %s", width, got, want)
		}
	}
	if got := (Widths{4, 0, 1}).Line([]string{"日本語", "hidden", "x"}, 1); got != "日…  x" {
		t.Errorf("the line is %q", got)
	}
}
