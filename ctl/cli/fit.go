// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/mattn/go-runewidth"
)

const (
	// narrowGap is the space between two columns of a table that is too wide for its terminal.
	narrowGap = 2
	// rowIndent begins the further lines of a row.
	rowIndent = "    "
)

// PrintFitted is Print for a long result. Its table fits a terminal and loses nothing: a row that is too wide goes on
// in the next line. In a pipe, each row is one line.
func (a *Env) PrintFitted(ctx context.Context, value any, t Table) error {
	out := Interruptible(ctx, a.Out)
	if a.Output != FormatTable {
		return a.Output.encode(out, value)
	}
	return t.writeFitted(out, a.Width())
}

// Interruptible returns a stream that fails once a context has ended, so that Ctrl-C ends a long output.
func Interruptible(ctx context.Context, out io.Writer) io.Writer { return interruptible{ctx, out} }

type interruptible struct {
	ctx context.Context
	out io.Writer
}

// Write implements io.Writer.
func (i interruptible) Write(data []byte) (int, error) {
	if err := context.Cause(i.ctx); err != nil {
		return 0, err
	}
	return i.out.Write(data)
}

func (t Table) writeFitted(out io.Writer, width int) error {
	if t.Widths().total(columnGap) <= width {
		return t.Write(out)
	}
	// A few long cells must not push the columns of all rows off the screen.
	w := Table{Header: t.Header}.Widths()
	for _, row := range t.Rows {
		for i, cell := range row[:len(row)-1] {
			if more := cellWidth(cell) - w[i]; more > 0 && w.total(narrowGap)+more <= width {
				w[i] += more
			}
		}
	}
	lines := bufio.NewWriter(out)
	for _, row := range t.withHeader() {
		if err := w.WriteFitted(lines, row, width); err != nil {
			return err
		}
	}
	return lines.Flush()
}

// total returns the width of a row.
func (w Widths) total(gap int) int {
	sum := gap * (len(w) - 1)
	for _, column := range w {
		sum += column
	}
	return sum
}

// WriteFitted writes a row in lines of at most width columns. A cell is broken only if no line can hold it.
func (w Widths) WriteFitted(out io.Writer, row []string, width int) error {
	var text strings.Builder
	used := 0
	column := 0
	for i, cell := range row {
		cell = Printable(cell)
		at := 0
		if i > 0 {
			at = max(column, used+narrowGap)
			if at+cellWidth(cell) > width {
				at = used + narrowGap
			}
			if at+cellWidth(cell) > width {
				text.WriteString("\n")
				used = 0
				at = len(rowIndent)
			}
		}
		text.WriteString(strings.Repeat(" ", at-used))
		for left := cellWidth(cell); cell != "" && at+left > width; at = len(rowIndent) {
			_, first := utf8.DecodeRuneInString(cell) // it may be wider than the line
			head := cell[:min(len(cell), utf8.UTFMax*width)]
			part := cmp.Or(runewidth.Truncate(head, width-at, ""), cell[:first])
			text.WriteString(part + "\n" + rowIndent)
			cell = cell[len(part):]
			left -= runewidth.StringWidth(part)
		}
		text.WriteString(cell)
		used = at + cellWidth(cell)
		column += w[i] + narrowGap
	}
	_, err := io.WriteString(out, text.String()+"\n")
	return err
}
