// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"bufio"
	"cmp"
	"io"

	"keelson.io/keelson/ctl/cli"
)

// Items passes objects to fn, and the same ones each time. It goes on after ErrUnprintable, and returns any other
// error.
type Items func(fn func(object map[string]any) error) error

// listOf returns the List that kubectl prints for several objects.
func listOf(items ...any) map[string]any {
	return map[string]any{"apiVersion": "v1", "kind": "List", "metadata": map[string]any{"resourceVersion": ""}, "items": append([]any{}, items...)}
}

// listForm is the text of a List around its items.
type listForm struct {
	first, between, end string
	item                func(object map[string]any) ([]byte, error)
}

var listForms = map[cli.Format]listForm{
	cli.FormatJSON: {
		first:   "{\n    \"apiVersion\": \"v1\",\n    \"items\": [\n        ",
		between: ",\n        ",
		end:     "\n    ],\n    \"kind\": \"List\",\n    \"metadata\": {\n        \"resourceVersion\": \"\"\n    }\n}\n",
		item: func(object map[string]any) ([]byte, error) {
			return cli.JSON(object, jsonIndent+jsonIndent, jsonIndent)
		},
	},
	cli.FormatYAML: {
		first: "apiVersion: v1\nitems:\n",
		end:   "kind: List\nmetadata:\n  resourceVersion: \"\"\n",
		item:  func(object map[string]any) ([]byte, error) { return cli.YAML([]any{object}) },
	},
}

// PrintList writes objects as a List, one at a time. After an error the List has no end.
func (f *Format) PrintList(out io.Writer, items Items) error {
	buffered := bufio.NewWriter(out)
	return cmp.Or(f.printList(buffered, items), buffered.Flush())
}

func (f *Format) printList(out io.Writer, items Items) error {
	switch f.Format {
	case formatJSONPath:
		return executeForList(out, f.template, items)
	case FormatName:
		return items(func(object map[string]any) error { return f.Print(out, object) })
	}
	form := listForms[f.Format]
	before := form.first
	err := items(func(object map[string]any) error {
		data, err := form.item(object)
		if err != nil {
			return unprintable(err)
		}
		_, err = out.Write(append([]byte(before), data...))
		before = form.between
		return err
	})
	switch {
	case err != nil:
		return err
	case before == form.first:
		return f.Print(out, listOf())
	}
	_, err = io.WriteString(out, form.end)
	return err
}
