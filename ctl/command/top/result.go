// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package top

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
)

// usageResult is what top prints.
type usageResult struct {
	Time     time.Time   `json:"time"`
	Revision int64       `json:"revision"`
	Seconds  float64     `json:"seconds"` // over which the rates are averages
	Total    usageRow    `json:"total"`
	Rows     []*usageRow `json:"rows"`
	Problems []string    `json:"problems,omitempty"`
	Culprits []culprit   `json:"culprits,omitempty"`
}

// usageRow has the numbers of one resource, namespace or manager, or of several of these together. Numbers that nobody
// knows are nil.
type usageRow struct {
	Resource  string   `json:"resource,omitempty"`
	Namespace string   `json:"namespace,omitempty"`
	Manager   string   `json:"manager,omitempty"`
	Objects   *float64 `json:"objects,omitempty"`
	Bytes     *float64 `json:"bytes,omitempty"`
	History   *float64 `json:"historyBytes,omitempty"`
	Writes    *float64 `json:"writesPerSecond"`
	Events    *float64 `json:"eventsPerSecond,omitempty"`
	Written   *float64 `json:"bytesPerSecond"`
	// Managers are those that write, the one with the most writes first.
	Managers []string `json:"managers,omitempty"`

	writers map[string]int64
}

// result returns the numbers as of now.
func (t *top) result(now time.Time) *usageResult {
	newest, watchers := t.newest()
	writes, seconds := t.traffic.sum(now)
	r := &usageResult{Time: now.UTC().Truncate(time.Second), Revision: newest.revision, Seconds: seconds, Rows: []*usageRow{}, Problems: t.problems(now)}
	r.Culprits = t.culprits()
	rows := map[origin]*usageRow{}
	update := func(by origin, change func(*usageRow)) {
		if t.only != "" && by.namespace != t.only {
			return
		}
		name := t.rowOf(by)
		if rows[name] == nil {
			rows[name] = &usageRow{Resource: cli.ResourceName(name.group, name.resource), Namespace: name.namespace, Manager: name.manager,
				Writes: new(float64), Written: new(float64), writers: map[string]int64{}}
		}
		change(rows[name])
		change(&r.Total)
	}
	r.Total = usageRow{Writes: new(float64), Written: new(float64), writers: map[string]int64{}}
	if !slices.Contains(t.by, byManager) {
		for of, s := range newest.spaces {
			update(origin{subject: of}, func(row *usageRow) { row.addSpace(s, newest.sizes) })
		}
	}
	for by, v := range writes {
		update(by, func(row *usageRow) {
			*row.Writes += float64(v.writes) / seconds
			*row.Written += float64(v.bytes) / seconds
			row.writers[by.manager] += v.writes
			if newest.sizes {
				increase(&row.Events, float64(v.writes*watchers(by.subject))/seconds)
			}
		})
	}
	for _, row := range rows {
		row.Managers = slices.SortedFunc(maps.Keys(row.writers), func(a, b string) int {
			return cmp.Or(cmp.Compare(row.writers[b], row.writers[a]), cmp.Compare(a, b))
		})
		r.Rows = append(r.Rows, row)
	}
	slices.SortFunc(r.Rows, t.compare)
	return r
}

// rowOf returns the row to which a writer adds. It removes the fields that --by does not name.
func (t *top) rowOf(by origin) origin {
	if !slices.Contains(t.by, byResource) {
		by.group, by.resource = "", ""
	}
	if !slices.Contains(t.by, byNamespace) {
		by.namespace = ""
	}
	if !slices.Contains(t.by, byManager) {
		by.manager = ""
	}
	return by
}

func (r *usageRow) addSpace(s space, sizes bool) {
	increase(&r.Objects, float64(s.objects))
	if sizes {
		increase(&r.Bytes, float64(s.bytes))
		increase(&r.History, float64(s.history))
		increase(&r.Events, 0)
	}
}

// increase adds to a number, which becomes known by that.
func increase(sum **float64, n float64) {
	if *sum == nil {
		*sum = new(float64)
	}
	**sum += n
}

// newest returns the most recent answer, and a function that counts the watchers of a subject on all members.
func (t *top) newest() (answer, func(subject) int64) {
	var best answer
	for _, a := range t.answers {
		if a.sizes == best.sizes && a.revision >= best.revision || a.sizes && !best.sizes {
			best = a
		}
	}
	return best, func(of subject) int64 {
		sum := int64(0)
		for _, a := range t.answers {
			if a.err == nil {
				sum += a.spaces[of].watchers
			}
		}
		return max(sum-1, 0) // this command watches, too
	}
}

// problems says what the numbers lack.
func (t *top) problems(now time.Time) []string {
	var all []string
	for _, endpoint := range slices.Sorted(maps.Keys(t.answers)) {
		switch a := t.answers[endpoint]; {
		case a.err != nil && a.at.IsZero():
			all = append(all, fmt.Sprintf("no answer from %s: %s", endpoint, connect.Reason(a.err)))
		case a.err != nil:
			all = append(all, fmt.Sprintf("no answer from %s for %v: %s", endpoint, now.Sub(a.at).Round(time.Second), connect.Reason(a.err)))
		}
	}
	if t.watch != nil {
		all = append(all, "writes are not being counted, because the watch failed: "+connect.Reason(t.watch))
	}
	return all
}

// usageColumn is a column of numbers.
type usageColumn struct {
	key, title string // the key is a value of --sort-by
	total      string // names the sum of all rows
	number     func(*usageRow) *float64
	text       func(float64) string
}

var usageColumns = []usageColumn{
	{"objects", "OBJECTS", "%s objects", func(r *usageRow) *float64 { return r.Objects }, func(n float64) string { return fmt.Sprint(int64(n)) }},
	{"size", "SIZE", "%s", func(r *usageRow) *float64 { return r.Bytes }, cli.Size},
	{"history", "HISTORY", "%s of history", func(r *usageRow) *float64 { return r.History }, cli.Size},
	{"writes", "WRITES/S", "%s writes/s", func(r *usageRow) *float64 { return r.Writes }, rate},
	{"bytes", "BYTES/S", "%s/s", func(r *usageRow) *float64 { return r.Written }, cli.Size},
	{"events", "EVENTS/S", "%s events/s", func(r *usageRow) *float64 { return r.Events }, rate},
}

const sortByName = "name"

func sortKeys() []string {
	keys := []string{sortByName}
	for _, c := range usageColumns {
		keys = append(keys, c.key)
	}
	return keys
}

func rate(n float64) string {
	if n == 0 || n >= 100 {
		return fmt.Sprintf("%.0f", n)
	}
	return fmt.Sprintf("%.1f", n)
}

// compare orders rows by the wanted column, the largest number first. Rows with equal numbers are in the order of their
// sizes, and then of their names.
func (t *top) compare(a, b *usageRow) int {
	name := cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Manager, b.Manager))
	if t.sortBy == sortByName {
		return name
	}
	value := func(n *float64) float64 {
		if n == nil {
			return -1
		}
		return *n
	}
	order := 0
	for _, c := range usageColumns {
		if c.key == t.sortBy {
			order = cmp.Compare(value(c.number(b)), value(c.number(a)))
		}
	}
	return cmp.Or(order, cmp.Compare(value(b.Bytes), value(a.Bytes)), cmp.Compare(value(b.Objects), value(a.Objects)), name)
}
