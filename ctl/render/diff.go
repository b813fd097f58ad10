// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package render

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/cli"
)

// contextLines is the number of equal lines around a change.
const contextLines = 3

// Difference returns a unified diff of two objects in YAML, or nothing if they are equal. One of them may be nil.
func Difference(both [2]*unstructured.Unstructured, names [2]string) (string, error) {
	text, err := difference([2]*unstructured.Unstructured{withoutLastApplied(both[0]), withoutLastApplied(both[1])}, names)
	if text != "" || err != nil {
		return text, err
	}
	return difference(both, names)
}

func difference(both [2]*unstructured.Unstructured, names [2]string) (string, error) {
	if reflect.DeepEqual(both[0], both[1]) {
		return "", nil
	}
	var lines [2][]string
	for i, object := range both {
		if object != nil {
			text, err := cli.YAML(object.Object)
			if err != nil {
				return "", unprintable(err)
			}
			lines[i] = slices.Collect(strings.Lines(string(text)))
		}
	}
	changes := edits(lines[0], lines[1])
	if len(changes) == 0 {
		return "", nil
	}
	var text strings.Builder
	fmt.Fprintf(&text, "--- %s\n+++ %s\n", label(names[0]), label(names[1]))
	for len(changes) > 0 {
		n := 1
		for n < len(changes) && changes[n].Start-changes[n-1].End <= 2*contextLines {
			n++
		}
		writeHunk(&text, lines[0], lines[1], changes[:n])
		changes = changes[n:]
	}
	return text.String(), nil
}

// label returns the name of a side for the header, in which a tab ends the path.
func label(name string) string {
	i := strings.LastIndexByte(name, '\t')
	if i < 0 {
		return cli.Printable(name)
	}
	return cli.Printable(name[:i]) + "\t" + cli.Printable(name[i+1:])
}

// writeHunk writes changes that are near each other. The library's own writer counts all lines again for each change.
func writeHunk(text *strings.Builder, a, b []string, changes []lcs.Diff) {
	write := func(mark byte, lines []string) {
		for _, line := range lines {
			text.WriteByte(mark)
			text.WriteString(line)
		}
	}
	first := changes[0]
	last := changes[len(changes)-1]
	above := min(contextLines, first.Start)
	below := min(contextLines, len(a)-last.End)
	fmt.Fprintf(text, "@@ -%s +%s @@\n", span(first.Start-above, last.End+below), span(first.ReplStart-above, last.ReplEnd+below))
	at := first.Start - above
	for _, c := range changes {
		write(' ', a[at:c.Start])
		write('-', a[c.Start:c.End])
		write('+', b[c.ReplStart:c.ReplEnd])
		at = c.End
	}
	write(' ', a[at:at+below])
}

// span returns a range of lines as diff -u prints it.
func span(start, end int) string {
	switch end - start {
	case 0:
		return fmt.Sprintf("%d,0", start)
	case 1:
		return strconv.Itoa(end)
	}
	return fmt.Sprintf("%d,%d", start+1, end-start)
}
