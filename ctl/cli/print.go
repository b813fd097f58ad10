// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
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

// Table is a result for people: a header and rows, in the form of kubectl's tables. Its cells are printed as
// Printable returns them.
type Table struct {
	Header []string
	Rows   [][]string
}

// Print writes a result in the format of -o. The encoded formats contain value, whose fields need json tags.
func (a *Env) Print(value any, t Table) error {
	if a.Output == FormatJSON || a.Output == FormatYAML {
		return a.Output.encode(a.Out, value)
	}
	return t.Write(a.Out)
}

// encode writes a value as JSON or YAML. It writes a list element by element, because an encoder needs many times the
// memory of its text.
func (f Format) encode(out io.Writer, value any) error {
	list := reflect.ValueOf(value)
	if list.Kind() != reflect.Slice {
		data, err := f.marshal(value)
		if err == nil {
			_, err = out.Write(data)
		}
		return err
	}
	if list.Len() == 0 {
		_, err := io.WriteString(out, "[]\n")
		return err
	}
	lines := bufio.NewWriter(out)
	for i := range list.Len() {
		data, err := f.marshal([]any{list.Index(i).Addr().Interface()})
		if err != nil {
			return err
		}
		if f == FormatJSON && i > 0 {
			data[0] = ',' // in place of the opening bracket
		}
		if f == FormatJSON && i < list.Len()-1 {
			data = data[:len(data)-len("\n]\n")]
		}
		if _, err := lines.Write(data); err != nil {
			return err
		}
	}
	return lines.Flush()
}

func (f Format) marshal(value any) ([]byte, error) {
	if f == FormatYAML {
		return YAML(value)
	}
	data, err := JSON(value, "", "  ")
	return append(data, '\n'), err
}

// PrintWithin is Print for a table that may be too wide for a terminal. The last column is then below its row.
func (a *Env) PrintWithin(value any, t Table) error {
	w := t.Widths()
	width := a.Width()
	last := len(t.Header) - 1
	if a.Output != FormatTable || w.total(columnGap) <= width {
		return a.Print(value, t)
	}
	lines := bufio.NewWriter(a.Out)
	for i, row := range t.withHeader() {
		if err := w.Write(lines, row[:last]); err != nil {
			return err
		}
		if i == 0 || row[last] == "-" {
			continue
		}
		for _, below := range Wrap(Printable(row[last]), width-len(rowIndent)) {
			_, _ = fmt.Fprintln(lines, rowIndent+below) // Flush returns the error
		}
	}
	return lines.Flush()
}

// columnGap is the space between two columns, which is kubectl's.
const columnGap = 3

func (t Table) Write(out io.Writer) error {
	w := t.Widths()
	lines := bufio.NewWriter(out)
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
			w[i] = max(w[i], cellWidth(cell))
		}
	}
	return w
}

func cellWidth(cell string) int { return runewidth.StringWidth(Printable(cell)) }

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
			shown = append(shown, w[i])
			cells = append(cells, shorten(Printable(cell), w[i]))
		}
	}
	return shown.join(cells, gap)
}

// join fills the cells of a row up to their widths.
func (w Widths) join(row []string, gap int) string {
	var line strings.Builder
	for i, cell := range row {
		line.WriteString(runewidth.FillRight(Printable(cell), w[i]) + strings.Repeat(" ", gap))
	}
	return strings.TrimRight(line.String(), " ")
}
