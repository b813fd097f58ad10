// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
)

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

// splitWords splits a text as systemd does. Quotes may begin anywhere in a word. unescape gets the text from a
// backslash on, and returns what that stands for and the rest.
func splitWords(text string, unescape func(string) (value, rest string)) (words []string, err error) {
	var word strings.Builder
	var quote byte
	begun := false
	for text != "" {
		c := text[0]
		value := text[:1]
		rest := text[1:]
		ends := false
		switch {
		case c == '\\':
			value, rest = unescape(text)
		case quote != 0 && c == quote:
			quote = 0
			value = ""
		case quote != 0:
		case c == '"' || c == '\'':
			quote = c
			value = ""
		case isSpace(c):
			ends = true
		}
		if !ends {
			word.WriteString(value)
		} else if begun {
			words = append(words, word.String())
			word.Reset()
		}
		begun = !ends
		text = rest
	}
	if begun {
		words = append(words, word.String())
	}
	if quote != 0 {
		err = errors.New("a closing quote is missing")
	}
	return words, err
}

// asInC reads the escapes of a unit's file. An unknown one stays as it is.
func asInC(text string) (value, rest string) {
	if len(text) == 1 {
		return text, ""
	}
	switch text[1] {
	case 's':
		return " ", text[2:]
	case '"', '\'':
		return text[1:2], text[2:]
	}
	r, multibyte, rest, err := strconv.UnquoteChar(text, 0)
	switch {
	case err != nil || r == 0:
		return text[:2], text[2:]
	case multibyte:
		return string(r), rest
	}
	return string([]byte{byte(r)}), rest
}

// strictlyAsInC is asInC for lists such as Environment, which end at an unknown escape.
func strictlyAsInC(text string) (value, rest string) {
	value, rest = asInC(text)
	if staysAsItIs := len(value)+len(rest) == len(text); staysAsItIs {
		return badEscape, rest
	}
	return value, rest
}

// badEscape is a byte that no file of settings has.
const badEscape = "\x00"

// nextCharacter reads the escapes in the value of $NAME.
func nextCharacter(text string) (value, rest string) {
	end := min(2, len(text))
	return text[1:end], text[end:]
}

// bracedVariable matches what systemd replaces within a word. It leaves ${NAME:-default} to a shell.
var bracedVariable = regexp.MustCompile(`\$\$|\$\{[^}:$]*\}`)

// expandWord returns the arguments that systemd makes of a word of ExecStart. A word that is $NAME becomes any number.
func (p *process) expandWord(word string) []string {
	name, isVariable := strings.CutPrefix(word, "$")
	if isVariable && strings.IndexAny(name, "{$") != 0 {
		words, _ := splitWords(p.lookup(name), nextCharacter) // here systemd accepts an open quote
		return words
	}
	return []string{bracedVariable.ReplaceAllStringFunc(word, func(found string) string {
		if found == "$$" {
			return "$"
		}
		return p.lookup(found[2 : len(found)-1])
	})}
}
