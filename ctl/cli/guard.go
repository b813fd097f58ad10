// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"io"
	"sync"
	"unicode"
	"unicode/utf8"
)

// isTerminalControl says whether a terminal would obey a character. Lines and tabs are part of a text.
func isTerminalControl(r rune) bool {
	if r > unicode.MaxLatin1 {
		return unicode.Is(unicode.Bidi_Control, r)
	}
	return unicode.IsControl(r) && r != '\n' && r != '\t'
}

// Guarded returns streams through which no escape sequence reaches a terminal. Standard output stays as it is if it
// goes elsewhere, because a program may need its exact bytes. What draws on a terminal gets its file from Terminal.
func (s Streams) Guarded() Streams {
	s.Err = &guard{out: s.Err}
	if Terminal(s.Out) != nil {
		s.Out = &guard{out: s.Out}
	}
	return s
}

// guard replaces what a terminal would obey, and bytes that are not UTF-8.
type guard struct {
	out   io.Writer
	mu    sync.Mutex
	begun []byte // a character that the next write completes
}

// Write implements io.Writer.
func (g *guard) Write(data []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	EraseStatus()
	text := append(g.begun, data...)
	g.begun = nil
	for i := max(len(text)-utf8.UTFMax+1, 0); i < len(text); i++ {
		if !utf8.FullRune(text[i:]) {
			g.begun = bytes.Clone(text[i:])
			text = text[:i]
		}
	}
	_, err := g.out.Write(bytes.Map(func(r rune) rune {
		if isTerminalControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text))
	if err != nil {
		return 0, err
	}
	return len(data), nil
}
