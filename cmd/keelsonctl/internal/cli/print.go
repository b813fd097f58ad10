// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
	"sigs.k8s.io/yaml"
)

// Format is a value of -o.
type Format string

// The formats. JSON and YAML have all fields of a result. The table has those that an operator reads.
const (
	FormatTable Format = "table"
	FormatJSON  Format = "json"
	FormatYAML  Format = "yaml"
)

var Formats = []string{string(FormatTable), string(FormatJSON), string(FormatYAML)}

// String implements pflag.Value.
func (f *Format) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *Format) Type() string { return "format" }

// Set implements pflag.Value.
func (f *Format) Set(s string) error {
	if !slices.Contains(Formats, s) {
		return fmt.Errorf("the format must be one of %s", strings.Join(Formats, ", "))
	}
	*f = Format(s)
	return nil
}

// Table is a result for people: a header and rows, in the form of kubectl's tables.
type Table struct {
	Header []string
	Rows   [][]string
}

// Print writes a result in the format of -o. The encoded formats contain value, whose fields need json tags.
func (a *Env) Print(value any, t Table) error {
	if v := reflect.ValueOf(value); v.Kind() == reflect.Slice && v.Len() == 0 {
		value = []any{} // a nil slice would be printed as null
	}
	switch a.Output {
	case FormatJSON:
		data, err := json.MarshalIndent(value, "", "  ")
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(a.Out, string(data))
		return err
	case FormatYAML:
		data, err := yaml.Marshal(value)
		if err != nil {
			return err
		}
		_, err = a.Out.Write(data)
		return err
	}
	return t.Write(a.Out)
}

// PrintWithin is Print for a table that may be too wide for a terminal. The last column is then below its row.
func (a *Env) PrintWithin(value any, t Table) error {
	w, width, last := t.Widths(), a.Width(), len(t.Header)-1
	total := last * columnGap
	for _, column := range w {
		total += column
	}
	if a.Output != FormatTable || total <= width {
		return a.Print(value, t)
	}
	const indent = "    "
	lines := bufio.NewWriter(a.Out)
	for i, row := range t.withHeader() {
		if err := w.Write(lines, row[:last]); err != nil {
			return err
		}
		if i == 0 || row[last] == "-" {
			continue
		}
		for _, below := range Wrap(row[last], width-len(indent)) {
			_, _ = fmt.Fprintln(lines, indent+below) // Flush returns the error
		}
	}
	return lines.Flush()
}

// columnGap is the space between two columns, which is kubectl's.
const columnGap = 3

func (t Table) Write(out io.Writer) error {
	w, lines := t.Widths(), bufio.NewWriter(out)
	for _, row := range t.withHeader() {
		if err := w.Write(lines, row); err != nil {
			return err
		}
	}
	return lines.Flush()
}

// withHeader returns the header, if there is one, and the rows.
func (t Table) withHeader() [][]string {
	if t.Header == nil {
		return t.Rows
	}
	return append([][]string{t.Header}, t.Rows...)
}

// Widths are those of a table's columns, in columns of a terminal. Some characters take two.
type Widths []int

// Widths returns the smallest widths into which all cells fit.
func (t Table) Widths() Widths {
	var w Widths
	for _, row := range t.withHeader() {
		for i, cell := range row {
			if i == len(w) {
				w = append(w, 0)
			}
			w[i] = max(w[i], runewidth.StringWidth(cell))
		}
	}
	return w
}

// Write writes a row. A cell that is too wide moves the rest of its row to the right.
func (w Widths) Write(out io.Writer, row []string) error {
	_, err := fmt.Fprintln(out, w.join(row, columnGap))
	return err
}

// Line returns a row for a screen, with gap columns between its cells. A cell that is too wide is shortened, and a
// column of no width is left out.
func (w Widths) Line(row []string, gap int) string {
	var shown Widths
	var cells []string
	for i, cell := range row {
		if w[i] > 0 {
			shown, cells = append(shown, w[i]), append(cells, shorten(cell, w[i]))
		}
	}
	return shown.join(cells, gap)
}

// join fills the cells of a row up to their widths.
func (w Widths) join(row []string, gap int) string {
	var line strings.Builder
	for i, cell := range row {
		line.WriteString(runewidth.FillRight(cell, w[i]) + strings.Repeat(" ", gap))
	}
	return strings.TrimRight(line.String(), " ")
}
