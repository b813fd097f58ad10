// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// This file runs "keelsonctl undo" as a user would.

// listedIncident is a row of the list.
type listedIncident struct {
	ID, LastRevision int64
	By, Summary      string
	Namespaces       []string
	BeginningLost    bool
}

// onlyRowAfter wants exactly one row that begins after a revision, apart from the rotator's.
func (s *site) onlyRowAfter(revision int64, by string) listedIncident {
	s.t.Helper()
	list := s.shell(s.t.Context(), "keelsonctl undo -o json -n "+s.name+" "+s.connection)
	list.check(0)
	var rows []listedIncident
	must(s.t, json.Unmarshal(list.stdout.Bytes(), &rows))
	rows = slices.DeleteFunc(rows, func(r listedIncident) bool { return r.LastRevision <= revision || r.By == rotator })
	if len(rows) != 1 || rows[0].ID <= revision {
		must(s.t, fmt.Errorf("want one row for the writes after revision %d:\n%s", revision, list))
	}
	row := rows[0]
	if row.By != by || row.Summary == "" || row.BeginningLost {
		s.t.Errorf("want a whole row by %q, with a summary:\n%s", by, list)
	}
	s.t.Logf("the row: %+v", row)
	return row
}

// undoLine is the command for the site's row, without --apply.
func (s *site) undoLine() string {
	line := fmt.Sprint("keelsonctl undo ", s.row.ID)
	switch {
	case s.isOwners:
		line += " -n " + s.name
	case len(s.row.Namespaces) > 1:
		line += " -A"
	}
	return line + " " + s.connection
}

// checkPreview wants a plan, and no write.
func (s *site) checkPreview() {
	s.t.Helper()
	before := s.settle()
	preview := s.shell(s.t.Context(), s.undoLine())
	if preview.code > 1 || preview.output() == "" {
		s.t.Errorf("want a plan:\n%s", preview)
	}
	s.checkUnchanged(before, preview)
}

// undo applies the plan, and pastes the printed commands that have only the user's consents. It wants to be asked for
// each of those, and to find nothing written until then.
func (s *site) undo(consents []string) *ending {
	s.t.Helper()
	before := s.settle()
	line := s.undoLine() + " --apply"
	var tried []string
	for {
		s.last = s.shell(s.t.Context(), line)
		s.t.Log(s.last)
		tried = append(tried, line)
		line = s.last.offer(consents)
		if s.last.code != 1 || line == "" || slices.Contains(tried, line) {
			break
		}
		s.checkUnchanged(before, s.last)
	}
	for _, flag := range consents {
		if !slices.Contains(consentsIn(s.last.line), flag) {
			s.t.Errorf("the command has not offered %s", flag)
		}
	}
	return s.last
}

// offer returns the first printed command that adds a consent, and has none that the user refuses.
func (e *ending) offer(consents []string) string {
	isRefused := func(flag string) bool { return !slices.Contains(consents, flag) }
	for _, line := range indentedLines(e.stderr.String()) {
		given := consentsIn(line)
		isNew := len(given) > len(consentsIn(e.line))
		if strings.HasPrefix(line, "keelsonctl undo ") && isNew && !slices.ContainsFunc(given, isRefused) {
			return line
		}
	}
	return ""
}

// The flags that answer a question.
const (
	withPause     = "--pause"
	withSwap      = "--swap-disks"
	assumeStopped = "--assume-stopped"
	withInclude   = "--include"
	withStatus    = "--restore-status"
)

var allConsents = []string{
	withPause, withSwap, assumeStopped, withInclude, withStatus, "--without-pause", "--without-status", "--exclude", "--force", "--partial",
}

func consentsIn(line string) (flags []string) {
	for word := range strings.FieldsSeq(line) {
		if flag, _, _ := strings.Cut(word, "="); slices.Contains(allConsents, flag) {
			flags = append(flags, flag)
		}
	}
	return flags
}

// indentedLines returns the lines that an output offers for pasting.
func indentedLines(output string) (lines []string) {
	for line := range strings.Lines(output) {
		if rest, isIndented := strings.CutPrefix(line, "    "); isIndented {
			lines = append(lines, strings.TrimRight(rest, "\n"))
		}
	}
	return lines
}

// undoTwice undoes the undo, which must be one row, and wants the mistake back.
func undoTwice(s *site) {
	s.row = s.onlyRowAfter(s.row.LastRevision, "keelsonctl")
	s.wanted = s.mistaken
	s.undo(nil).check(0)
	s.checkState()
}
