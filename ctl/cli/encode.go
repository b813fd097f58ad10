// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v2"
)

// Indentation makes the text of a value grow with the square of its depth. These limits bound it.
const (
	// MaxDepth is the number of levels of maps and lists up to which a value is printed.
	MaxDepth = 256
	// maxIndents is the sum of the levels of all lines. A level takes up to four bytes.
	maxIndents = 16 << 20
)

var (
	errTooDeep     = fmt.Errorf("the value is nested more than %d levels deep", MaxDepth)
	errTooIndented = fmt.Errorf("the value is too large and too deeply nested to print (its indentation would exceed %d levels in total)",
		maxIndents)
)

// checkLimits returns an error for a value that is past the limits. An object in a list has the same limits as by
// itself.
func checkLimits(value any) error {
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	for _, element := range list {
		if err := checkNesting(element, 0, new(int)); err != nil {
			return err
		}
	}
	return nil
}

// checkNesting is checkLimits below a depth. indents is the sum so far.
func checkNesting(value any, depth int, indents *int) error {
	*indents += depth
	switch v := value.(type) {
	case string:
		*indents += depth * (strings.Count(v, "\n") + foldedLines(v, depth))
	case map[string]any:
		for key, field := range v {
			*indents += depth * (strings.Count(key, "\n") + foldedLines(key, depth))
			if err := checkBelow(field, depth, indents); err != nil {
				return err
			}
		}
	case []any:
		for _, element := range v {
			if err := checkBelow(element, depth, indents); err != nil {
				return err
			}
		}
	}
	if *indents > maxIndents {
		return errTooIndented
	}
	return nil
}

func checkBelow(value any, depth int, indents *int) error {
	if depth == MaxDepth {
		return errTooDeep
	}
	return checkNesting(value, depth+1, indents)
}

// foldedLines returns how often YAML may break a text. It does so at the first space after column 80.
func foldedLines(text string, depth int) int {
	return min(strings.Count(text, " "), len(text)/max(80-2*depth, 1))
}

// JSON is json.MarshalIndent, with escapes for all characters that a terminal would obey.
func JSON(value any, prefix, indent string) ([]byte, error) {
	if err := checkLimits(value); err != nil {
		return nil, err
	}
	data, err := json.MarshalIndent(value, prefix, indent)
	if err != nil {
		return nil, err
	}
	var escaped []byte
	for { // such characters can only be in strings
		i := bytes.IndexFunc(data, isTerminalControl)
		if i < 0 && escaped == nil {
			return data, nil
		} else if i < 0 {
			return append(escaped, data...), nil
		}
		r, size := utf8.DecodeRune(data[i:])
		escaped = fmt.Appendf(append(escaped, data[:i]...), `\u%04x`, r)
		data = data[i+size:]
	}
}

// YAML returns a document from which kubectl reads what it would read from the value's JSON.
//
// The form is that of sigs.k8s.io/yaml. That package reads JSON with a YAML parser on its way, which refuses or changes
// some characters and long keys. So the value goes straight to the encoder below it.
func YAML(value any) ([]byte, error) {
	if err := checkLimits(value); err != nil {
		return nil, err
	}
	tree, err := yamlValue(value)
	if err != nil {
		return nil, err
	}
	data, err := yaml.Marshal(tree)
	if err != nil {
		return nil, err
	}
	parts := bytes.Split(data, []byte(quoteMark))
	for i := 1; i < len(parts); i += 2 {
		if parts[i], err = hex.AppendDecode(nil, parts[i]); err != nil {
			return nil, err
		}
	}
	return bytes.Join(parts, nil), nil
}

// yamlValue returns a copy of a value for the encoder.
func yamlValue(value any) (_ any, err error) {
	switch v := value.(type) {
	case nil, bool, int64:
		return v, nil
	case string:
		return yamlText(v), nil
	case json.Number:
		if n, err := strconv.ParseUint(string(v), 10, 64); err == nil {
			return n, nil // the encoder would round those above the largest int64
		}
		return v, nil
	case map[string]any:
		if v == nil {
			return nil, nil
		}
		fields := make(map[string]any, len(v))
		for key, field := range v {
			if fields[yamlText(key)], err = yamlValue(field); err != nil {
				return nil, err
			}
		}
		return fields, nil
	case []any:
		if v == nil {
			return nil, nil
		}
		elements := make([]any, len(v))
		for i, element := range v {
			if elements[i], err = yamlValue(element); err != nil {
				return nil, err
			}
		}
		return elements, nil
	}
	data, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	var plain any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&plain); err != nil {
		return nil, err
	}
	return yamlValue(plain)
}

// quoteMark stands around a text that must be in quotes, since the encoder can't be told to quote one. It is random, so
// that no value contains it.
var quoteMark = "quoted" + rand.Text()

// yamlText returns a text, or a word that YAML replaces by the text in quotes. The encoder would print << as the merge
// key, and Unicode's line breaks and marks of direction as they are. The word is longer than the text, so the encoder
// knows when a key is too long for the short form.
func yamlText(text string) string {
	if !utf8.ValidString(text) {
		text = string([]rune(text)) // as in JSON
	}
	if text == "<<" || strings.ContainsFunc(text, needsQuotes) {
		return quoteMark + hex.EncodeToString([]byte(strconv.Quote(text))) + quoteMark
	}
	return text
}

// needsQuotes says whether a character is a byte order mark, one of Unicode's line breaks, or a mark of direction.
func needsQuotes(r rune) bool {
	if r <= unicode.MaxLatin1 {
		return false
	}
	return r == '\ufeff' || unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}
