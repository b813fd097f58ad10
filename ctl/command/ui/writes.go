// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/undo"
)

// write is a write with what choices ask about it.
type write struct {
	history.Edit
	resource, name string
	// filterNamespace is the namespace in which people look for the object. That of a Namespace is the Namespace
	// itself.
	filterNamespace string
	// at is the position on the axis of time. It never falls, so that each period is a range of revisions.
	at int64
	// routine says that the object is an Event or a Lease. Those are written all the time, and would hide the others.
	routine bool
	// incidents has the incident of the write, if there is one.
	incidents []*undo.Incident
}

// writes are those of one load, in the order of their revisions. They do not change.
type writes struct {
	all   []write
	timed bool // at least one has a time
	about about
	// colours has the number of each resource's and each manager's colour.
	colours palette
	// incidents are from the oldest.
	incidents []*undo.Incident
}

// newWrites sorts edits, and gives each its position in time.
func newWrites(edits []history.Edit, a about) *writes {
	slices.SortFunc(edits, compareEdits)
	w := &writes{all: make([]write, 0, len(edits)), about: a}
	at := int64(0)
	timeless := 0
	if first := slices.IndexFunc(edits, func(e history.Edit) bool { return !e.Time.IsZero() }); first >= 0 {
		at = edits[first].Time.UnixMilli()
		w.timed = true
	}
	for i, e := range edits {
		if e.Revision > a.Newest { // other writes of its time may be missing
			break
		}
		if e.Time.IsZero() {
			timeless++
		} else if i == 0 || e.Revision != edits[i-1].Revision {
			at = max(at, e.Time.UnixMilli())
		}
		one := write{Edit: e, filterNamespace: e.Namespace, at: at}
		one.resource, one.name, _ = strings.Cut(e.Object, "/")
		if one.resource == undo.Namespaces {
			one.filterNamespace = one.name
		}
		plural, group, _ := strings.Cut(one.resource, ".")
		one.routine = history.IsEventOrLease(group, plural)
		w.all = append(w.all, one)
	}
	if w.timed && timeless > 0 {
		w.about.Warnings = append(w.about.Warnings, fmt.Sprintf(
			"the time of some writes (%d) is unknown, so they are drawn next to their neighbours. "+
				"Switch the axis to revisions for exact positions.", timeless))
	}
	return w
}

func compareEdits(a, b history.Edit) int {
	if a.Revision != b.Revision {
		return cmp.Compare(a.Revision, b.Revision)
	}
	return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Object, b.Object))
}

// find returns the write with the revision, namespace and object of e, or nil.
func (w *writes) find(e history.Edit) *write {
	i, ok := slices.BinarySearchFunc(w.all, e, func(a write, b history.Edit) int { return compareEdits(a.Edit, b) })
	if !ok {
		return nil
	}
	return &w.all[i]
}

// at returns the first write of a revision that has one.
func (w *writes) at(revision int64) *write {
	i, _ := slices.BinarySearchFunc(w.all, revision, func(a write, revision int64) int { return cmp.Compare(a.Revision, revision) })
	return &w.all[i]
}

// within returns the writes of the chosen period, whatever the filters are.
func (w *writes) within(c *choice) []write {
	first := func(x int64) int { return sort.Search(len(w.all), func(i int) bool { return c.x(&w.all[i]) >= x }) }
	return w.all[first(c.period.From):first(c.period.To)]
}

func (w *write) deletes() bool { return w.Operation == "delete" }

// printable says whether a reader sees every character of a text.
func printable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) })
}

// visible returns a name as the page has it: in quotes and with escapes, if JSON or the eye would lose a part of it.
func visible(name string) string {
	if printable(name) && !strings.HasPrefix(name, `"`) {
		return name
	}
	return strconv.Quote(name)
}

// original undoes visible.
func original(name string) string {
	if text, err := strconv.Unquote(name); err == nil && name[0] == '"' {
		return text
	}
	return name
}
