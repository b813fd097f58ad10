// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// fields returns the arguments that a shell makes of a word. Only a variable outside of quotes is split.
func (s *script) fields(word *syntax.Word) []string {
	if isAllParameters(word) {
		s.spend(strings.Join(s.parameters, " "))
		if s.check() != nil || len(s.parameters) == 0 {
			return nil
		}
		return slices.Clone(s.parameters[1:])
	}
	var fields []string
	var field strings.Builder
	begun := false
	end := func() {
		if begun {
			fields = append(fields, field.String())
		}
		field.Reset()
		begun = false
	}
	for _, part := range word.Parts {
		text := s.text([]syntax.WordPart{part}, false)
		if _, splits := part.(*syntax.ParamExp); !splits {
			field.WriteString(text)
			begun = true
			continue
		}
		for _, c := range []byte(text) {
			if isSpace(c) {
				end()
			} else {
				field.WriteByte(c)
				begun = true
			}
		}
	}
	end()
	return fields
}

// isAllParameters says whether a word is "$@".
func isAllParameters(word *syntax.Word) bool {
	quoted, isQuoted := word.Parts[0].(*syntax.DblQuoted)
	if !isQuoted || len(word.Parts) != 1 || len(quoted.Parts) != 1 {
		return false
	}
	parameter, isParameter := quoted.Parts[0].(*syntax.ParamExp)
	return isParameter && parameter.Short && parameter.Param.Value == "@"
}

var (
	escapedOutside = regexp.MustCompile(`\\(.)`)
	escapedInside  = regexp.MustCompile("\\\\([\"\\\\$`])")
)

// text returns what the parts of a word stand for. The output of a command is unknown, and so is any arithmetic.
func (s *script) text(parts []syntax.WordPart, quoted bool) string {
	var b strings.Builder
	for _, part := range parts {
		text := unknown
		switch part := part.(type) {
		case *syntax.Lit:
			text = literal(part.Value, quoted)
		case *syntax.SglQuoted:
			if !part.Dollar {
				text = part.Value
			}
		case *syntax.DblQuoted:
			text = s.text(part.Parts, true)
		case *syntax.ParamExp:
			text = s.expand(part, quoted)
		}
		b.WriteString(text)
	}
	return b.String()
}

// plainText returns the parts of a word that are the same whenever the script runs. The others are unknown.
func plainText(parts []syntax.WordPart) string {
	var b strings.Builder
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			b.WriteString(part.Value)
		case *syntax.SglQuoted:
			b.WriteString(part.Value)
		case *syntax.DblQuoted:
			b.WriteString(plainText(part.Parts))
		default:
			b.WriteString(unknown)
		}
	}
	return b.String()
}

func literal(text string, quoted bool) string {
	switch {
	case quoted:
		return escapedInside.ReplaceAllString(text, "$1")
	case strings.HasPrefix(text, "~"):
		return unknown
	}
	return escapedOutside.ReplaceAllString(text, "$1")
}

// expand returns the value of $NAME, ${NAME} or ${NAME:-default}. Other forms are unknown.
func (s *script) expand(p *syntax.ParamExp, quoted bool) string {
	computes := p.Excl || p.Length || p.Index != nil || p.Slice != nil || p.Repl != nil
	if computes || p.Param == nil {
		return unknown
	}
	value := s.variable(p.Param.Value)
	switch {
	case p.Exp == nil:
		return value
	case p.Exp.Op == syntax.AssignUnset || p.Exp.Op == syntax.AssignUnsetOrNull:
		s.set(p.Param.Value, cmp.Or(value, unknown), false)
		return cmp.Or(value, unknown)
	case p.Exp.Op != syntax.DefaultUnsetOrNull:
		return unknown
	case value == "" && p.Exp.Word != nil:
		return s.text(p.Exp.Word.Parts, quoted)
	}
	return value
}

func (s *script) variable(name string) string {
	if value, isLocal := s.local[name]; isLocal {
		return s.spend(value)
	}
	if i, err := strconv.Atoi(name); err == nil && i < len(s.parameters) {
		return s.spend(s.parameters[i])
	}
	if !variableName.MatchString(name) {
		return unknown
	}
	return s.lookup(name)
}
