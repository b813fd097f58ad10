// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/backup/walarchive"
	"keelson.io/keelson/ctl/cli"
)

// treeTable shows each timeline below the one from which it has come.
func treeTable(c *catalog.Catalog) cli.Table {
	table := cli.Table{Header: []string{"TIMELINE", "CAUSE", "MEMBERS", "CLUSTER", "LATEST"}}
	heads := c.Heads()
	var add func(parent *catalog.Timeline, indent string)
	add = func(parent *catalog.Timeline, indent string) {
		for _, t := range c.Timelines {
			if t.Parent != parent {
				continue
			}
			name := t.ID.String()
			if t.ID == 0 {
				name = "(no log)"
			}
			cause := cmp.Or(string(t.Cause()), "unknown")
			if t.Descent != nil && t.Descent.Parent.Revision != 0 {
				cause += fmt.Sprint(" from rev:", t.Descent.Parent.Revision)
			}
			latest := ""
			if slices.Contains(heads, t) && len(heads) > 1 {
				latest = "ambiguous"
			} else if slices.Contains(heads, t) {
				latest = "yes"
			}
			table.Rows = append(table.Rows, []string{indent + name, cause, strings.Join(t.Members(), ","), t.Cluster().String(), latest})
			add(t, strings.Repeat(" ", len(indent))+"`- ")
		}
	}
	add(nil, "")
	return table
}

// describedSpan is a period in the encoded formats of ls --log.
type describedSpan struct {
	walarchive.Span
	Parent  archive.ID    `json:"parent,omitzero"`
	Cause   archive.Cause `json:"cause,omitempty"`
	Members []string      `json:"members,omitempty"`
}

func describeSpans(c *catalog.Catalog, spans []walarchive.Span) []describedSpan {
	all := make([]describedSpan, len(spans))
	for i, s := range spans {
		all[i].Span = s
		if t := c.Timeline(s.Timeline); t != nil {
			all[i].Cause = t.Cause()
			all[i].Members = t.Members()
			if t.Parent != nil {
				all[i].Parent = t.Parent.ID
			}
		}
	}
	return all
}
