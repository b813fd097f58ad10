// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mattn/go-runewidth"
)

// Wrap breaks a text into lines of at most width columns, between words where that is possible. A width below 1 counts
// as 1.
func Wrap(text string, width int) []string {
	width = max(width, 1)
	var lines []string
	used := 0 // columns of the last line
	for _, word := range strings.Fields(text) {
		for word != "" {
			_, first := utf8.DecodeRuneInString(word) // it may be wider than the line
			part := cmp.Or(runewidth.Truncate(word, width, ""), word[:first])
			word = word[len(part):]
			if columns := runewidth.StringWidth(part); len(lines) > 0 && used+1+columns <= width {
				lines[len(lines)-1] += " " + part
				used += 1 + columns
			} else {
				lines = append(lines, part)
				used = columns
			}
		}
	}
	return lines
}

// shorten cuts a text to a number of columns.
func shorten(text string, width int) string { return runewidth.Truncate(text, width, "…") }

// Printable replaces what a terminal would take for a command.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
