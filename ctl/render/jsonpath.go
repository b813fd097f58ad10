// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"io"
	"regexp"
	"strconv"

	"k8s.io/client-go/util/jsonpath"
)

// parseTemplate returns a template for one use, because a range uses it up.
func parseTemplate(template string) (*jsonpath.JSONPath, error) {
	path := jsonpath.New("output").AllowMissingKeys(true)
	return path, path.Parse(template)
}

func execute(out io.Writer, template string, object map[string]any) error {
	path, err := parseTemplate(template)
	if err != nil {
		return err
	}
	return path.Execute(out, object)
}

// Parts of a template. An action is in braces.
var (
	actionOrText = regexp.MustCompile(`(?s)\{(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^}])*\}|[^{]+`)
	beginsRange  = regexp.MustCompile(`^\{\s*range\b`)
	endsRange    = regexp.MustCompile(`^\{\s*end\s*\}`)
	ofNoItem     = regexp.MustCompile(`^(?:[^{]|\{\s*(?:["']|\$?\.(?:apiVersion|kind|metadata)\b))`)
	ofEachItem   = regexp.MustCompile(`^\{\s*(?:range\s+)?\$?\.items\[(?:\*\]|:\]|\?\()`)
	ofOneItem    = regexp.MustCompile(`^\{\s*(?:range\s+)?\$?\.items\[(\d{1,9})\]`)
)

// split returns the parts of a template that do not depend on each other: texts, actions and whole ranges.
func split(template string) (parts []string) {
	depth := 0
	for _, token := range actionOrText.FindAllString(template, -1) {
		if depth > 0 {
			parts[len(parts)-1] += token
		} else {
			parts = append(parts, token)
		}
		if beginsRange.MatchString(token) {
			depth++
		} else if endsRange.MatchString(token) {
			depth--
		}
	}
	return parts
}

// executeForList applies a template to a List. The library needs its input in memory, so each part of the template gets
// only the items that it reads. Parts such as {..name} and {.items[-1]} get all at once.
func executeForList(out io.Writer, template string, items Items) error {
	for _, part := range split(template) {
		var err error
		switch {
		case ofNoItem.MatchString(part):
			err = execute(out, part, listOf())
		case ofEachItem.MatchString(part):
			err = executeForEach(out, part, items)
		default:
			err = executeForAll(out, part, items)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func executeForEach(out io.Writer, part string, items Items) error {
	isRange := beginsRange.MatchString(part)
	between := ""
	return items(func(object map[string]any) error {
		if isRange {
			return execute(out, part, listOf(object))
		}
		path, err := parseTemplate(part)
		if err != nil {
			return err
		}
		results, err := path.FindResults(listOf(object))
		if err != nil || len(results) == 0 || len(results[0]) == 0 {
			return err
		}
		if _, err := io.WriteString(out, between); err != nil {
			return err
		}
		between = " "
		return path.PrintResults(out, results[0])
	})
}

func executeForAll(out io.Writer, part string, items Items) error {
	only := -1
	if index := ofOneItem.FindStringSubmatch(part); index != nil {
		only, _ = strconv.Atoi(index[1]) // it is a short number
	}
	var all []any
	err := items(func(object map[string]any) error {
		if only >= 0 && only != len(all) {
			object = nil
		}
		all = append(all, object)
		return nil
	})
	if err != nil {
		return err
	}
	return execute(out, part, listOf(all...))
}
