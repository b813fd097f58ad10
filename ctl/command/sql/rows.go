// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"bufio"
	"database/sql"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"keelson.io/keelson/ctl/cli"
)

// rowPrinter prints the rows of a result while they are read, because a result may be as large as the store.
type rowPrinter interface {
	row(values []any) error
	end() error
}

// printRows prints the result of a query, and ends it.
func (o *command) printRows(to io.Writer, rows *sql.Rows) error {
	names, err := rows.Columns()
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return errNoQuery
	}
	out := bufio.NewWriter(to)
	var printer rowPrinter
	if o.Output == cli.FormatTable {
		printer = newTableRows(out, names)
	} else if printer, err = newRecords(out, o.Output, names); err != nil {
		return err
	}
	values, targets := make([]any, len(names)), make([]any, len(names))
	for i := range values {
		targets[i] = &values[i]
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		for i, value := range values {
			if data, ok := value.([]byte); ok {
				values[i] = textOf(data)
			}
		}
		if err := printer.row(values); err != nil {
			return err
		}
	}
	if err := rows.Err(); err != nil {
		return err
	}
	if err := printer.end(); err != nil {
		return err
	}
	return out.Flush()
}

// tableRows prints a table. The first rows say how wide its columns are.
type tableRows struct {
	out    io.Writer
	first  cli.Table // empty once it is printed
	bytes  int       // of first
	widths cli.Widths
}

// firstBytes is the size of the rows that a table's columns fit.
const firstBytes = 1 << 20

func newTableRows(out io.Writer, names []string) *tableRows {
	t := &tableRows{out: out}
	for _, name := range names {
		t.first.Header = append(t.first.Header, cli.Printable(strings.ToUpper(name)))
	}
	return t
}

func (t *tableRows) row(values []any) error {
	cells := make([]string, len(values))
	for i, value := range values {
		cells[i] = cellOf(value)
		t.bytes += len(cells[i]) + 16 // the string's header counts, too
	}
	if t.widths != nil {
		return t.widths.Write(t.out, cells)
	}
	if t.first.Rows = append(t.first.Rows, cells); t.bytes < firstBytes {
		return nil
	}
	return t.end()
}

// end prints the rows that wait for the widths of the columns.
func (t *tableRows) end() error {
	if t.widths != nil {
		return nil
	}
	first := t.first
	t.first, t.widths = cli.Table{}, first.Widths()
	return first.Write(t.out)
}

// records prints a list of objects in JSON or YAML.
type records struct {
	out    io.Writer
	format cli.Format
	names  []string
	some   bool // a row is printed
}

func newRecords(out io.Writer, f cli.Format, names []string) (*records, error) {
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return nil, fmt.Errorf("two columns have the name %q. Rename one of them with AS", name)
		}
	}
	return &records{out: out, format: f, names: names}, nil
}

func (r *records) row(values []any) error {
	record := make(map[string]any, len(values))
	for i, value := range values {
		record[r.names[i]] = value
	}
	before := "[\n  "
	if r.some {
		before = ",\n  "
	}
	data, err := cli.JSON(record, "  ", "  ")
	if r.format == cli.FormatYAML {
		before = ""
		data, err = cli.YAML([]any{record})
	}
	if err != nil {
		return err
	}
	r.some = true
	_, err = fmt.Fprintf(r.out, "%s%s", before, data)
	return err
}

func (r *records) end() (err error) {
	switch {
	case !r.some:
		_, err = io.WriteString(r.out, "[]\n")
	case r.format == cli.FormatJSON:
		_, err = io.WriteString(r.out, "\n]\n")
	}
	return err
}

// cellOf returns a value as the table has it.
func cellOf(value any) string {
	switch v := value.(type) {
	case nil:
		return "<none>"
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return cli.Printable(fmt.Sprint(value))
}

// textOf returns a blob as it is, if it is text, and else as SQLite writes blobs.
func textOf(data []byte) string {
	if utf8.Valid(data) && !strings.ContainsRune(string(data), 0) {
		return string(data)
	}
	return fmt.Sprintf("x'%x'", data)
}
