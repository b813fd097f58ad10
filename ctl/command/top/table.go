// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"keelson.io/keelson/ctl/cli"
)

const managersTitle = "MANAGERS"

// table returns all rows and the columns of which something is known.
func (r *usageResult) table(t *top) cli.Table {
	var out cli.Table
	names := []struct {
		by   string
		name func(*usageRow) string
	}{
		{byResource, func(r *usageRow) string { return r.Resource }},
		{byNamespace, func(r *usageRow) string { return r.Namespace }},
		{byManager, func(r *usageRow) string { return r.Manager }},
	}
	out.Rows = make([][]string, len(r.Rows))
	for _, n := range names {
		if slices.Contains(t.by, n.by) {
			addColumn(&out, strings.ToUpper(n.by), r.Rows, n.name)
		}
	}
	for _, c := range usageColumns {
		if c.number(&r.Total) == nil {
			continue
		}
		addColumn(&out, c.title, r.Rows, func(r *usageRow) string {
			if n := c.number(r); n != nil {
				return c.text(*n)
			}
			return ""
		})
	}
	if !slices.Contains(t.by, byManager) {
		addColumn(&out, managersTitle, r.Rows, func(r *usageRow) string { return strings.Join(r.Managers, ",") })
	}
	return out
}

// addColumn adds a column. An empty cell becomes a dash, so that each row has the same number of words.
func addColumn(t *cli.Table, title string, rows []*usageRow, cell func(*usageRow) string) {
	t.Header = append(t.Header, title)
	for i, r := range rows {
		t.Rows[i] = append(t.Rows[i], cmp.Or(cli.Printable(cell(r)), "-"))
	}
}

// frame returns what a screen of a size shows.
func (t *top) frame(now time.Time, width, height int) []string {
	if !t.traffic.started() && len(t.answers) == 0 {
		return cli.Wrap("waiting for "+strings.Join(t.Connection.Endpoints, ", "), width)
	}
	r := t.result(now)
	lines := cli.Wrap(r.summary(), width)
	for _, p := range r.Problems {
		lines = append(lines, cli.Wrap("! "+cli.Printable(p), width)...)
	}
	lines = append(lines, r.culpritLines(width, height/3)...)
	lines = append(lines, "")
	hidden := 0
	if room := max(height-len(lines)-2, 1); len(r.Rows) > room {
		r.Rows, hidden = r.Rows[:room], len(r.Rows)-room
	}
	lines = append(lines, r.lines(t, width)...)
	if hidden > 0 {
		lines = append(lines, english.Plural(hidden, "more row", ""))
	}
	return lines[:min(len(lines), height)]
}

// lines returns the table, with as many columns as there is room for.
func (r *usageResult) lines(t *top, width int) []string {
	// The least important column goes first, and the one that the rows are sorted by never does.
	leave := []string{"BYTES/S", "EVENTS/S", "HISTORY", "OBJECTS", managersTitle, "SIZE", "WRITES/S"}
	for _, c := range usageColumns {
		if c.key == t.sortBy {
			leave = slices.DeleteFunc(leave, func(title string) bool { return title == c.title })
		}
	}
	return fit(r.table(t), width, leave)
}

// summary says what the rows add up to.
func (r *usageResult) summary() string {
	var parts []string
	for _, c := range usageColumns {
		if n := c.number(&r.Total); n != nil {
			parts = append(parts, fmt.Sprintf(c.total, c.text(*n)))
		}
	}
	return strings.Join(parts, ", ")
}

// Widths that a screen gives to texts before it shows further columns of numbers.
const (
	nameWidth    = 26 // leases.coordination.k8s.io; at most half of the screen
	managerWidth = 15
)

// gap is the space between two columns of a screen.
const gap = 2

// fit returns the lines of a table for a screen. It leaves columns out, in the given order, until the others have room,
// and shortens texts.
func fit(t cli.Table, width int, leave []string) []string {
	full, shown := t.Widths(), make(cli.Widths, len(t.Header))
	for i, title := range t.Header {
		shown[i] = full[i]
		if title == managersTitle {
			shown[i] = min(full[i], managerWidth)
		} else if isText(title) {
			shown[i] = min(full[i], nameWidth, width/2)
		}
	}
	free := func() int { // columns of the screen that are left over
		used := -gap
		for _, w := range shown {
			if w > 0 {
				used += w + gap
			}
		}
		return width - used
	}
	for _, title := range leave {
		if i := slices.Index(t.Header, title); i >= 0 && free() < 0 {
			shown[i] = 0
		}
	}
	for i, title := range t.Header {
		if isText(title) && shown[i] > 0 {
			shown[i] = max(min(full[i], shown[i]+free()), 1)
		}
	}
	var lines []string
	for _, row := range append([][]string{t.Header}, t.Rows...) {
		lines = append(lines, shown.Line(row, gap))
	}
	return lines
}

// isText says whether the cells of a column can be shortened.
func isText(title string) bool {
	return !slices.ContainsFunc(usageColumns, func(c usageColumn) bool { return c.title == title })
}
