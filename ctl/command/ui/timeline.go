// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"maps"
	"slices"
)

const (
	maxBars   = 150
	maxSeries = 7 // people can't tell more colours apart
)

// timeline has the numbers of writes in bars of equal width. The first one begins at Start.
type timeline struct {
	Axis   string   `json:"axis"`
	Start  int64    `json:"start"`
	Step   int64    `json:"step"`
	Bars   int64    `json:"bars"`
	Series []series `json:"series"`
}

func (t *timeline) span() span { return span{t.Start, t.Start + t.Bars*t.Step} }

// series is a resource or a manager. The last one may have no name, and then stands for all others.
type series struct {
	Name      string `json:"name"`
	Colour    int    `json:"colour"` // a number that the name keeps; it means nothing for the others
	Total     int    `json:"total"`
	Writes    []int  `json:"writes"`
	Deletions []int  `json:"deletions"`
}

// newTimeline counts those of the writes that are in a window, which is not zero.
func newTimeline(c *choice, window span, writes []*write, colours palette) timeline {
	t := timeline{Axis: "time", Step: step(c, window), Series: []series{}}
	if c.byRevision {
		t.Axis = "revision"
	}
	t.Start = window.From - window.From%t.Step
	t.Bars = (window.To - t.Start + t.Step - 1) / t.Step
	window = t.span()
	nameOf := resourceOf
	numbers := colours.resources
	if c.byManager {
		nameOf = managerOf
		numbers = colours.managers
	}
	totals := map[string]int{}
	for _, w := range writes {
		if window.has(c.x(w)) {
			totals[nameOf(w)]++
		}
	}
	seriesIndex := map[string]int{}
	for i, name := range mostFirst(totals) {
		seriesIndex[name] = min(i, maxSeries)
		if i < maxSeries {
			t.Series = append(t.Series, series{Name: visible(name), Colour: numbers[name]})
		} else if i == maxSeries {
			t.Series = append(t.Series, series{})
		}
	}
	for i := range t.Series {
		t.Series[i].Writes = make([]int, t.Bars)
		t.Series[i].Deletions = make([]int, t.Bars)
	}
	for _, w := range writes {
		if x := c.x(w); window.has(x) {
			s := &t.Series[seriesIndex[nameOf(w)]]
			bar := (x - t.Start) / t.Step
			s.Total++
			if w.deletes() {
				s.Deletions[bar]++
			} else {
				s.Writes[bar]++
			}
		}
	}
	return t
}

func resourceOf(w *write) string { return w.resource }

func managerOf(w *write) string { return w.Manager }

// palette numbers the names, so that each keeps its colour through filters, zooms and loads.
type palette struct{ resources, managers map[string]int }

// with returns a palette that also has the names of some writes.
func (p palette) with(all []write) palette {
	return palette{numbered(p.resources, all, resourceOf), numbered(p.managers, all, managerOf)}
}

// numbered gives new names the next numbers. The first colours differ most, so they go to the names that are seen most.
func numbered(known map[string]int, all []write, nameOf func(*write) string) map[string]int {
	numbers := map[string]int{}
	totals := map[string]int{}
	maps.Copy(numbers, known)
	for i := range all {
		shown := 1
		if all[i].ByController {
			shown = 0
		}
		totals[nameOf(&all[i])] += shown
	}
	for _, name := range mostFirst(totals) {
		if _, has := numbers[name]; !has {
			numbers[name] = len(numbers)
		}
	}
	return numbers
}

// step returns the smallest round width of a bar with which a window fits.
func step(c *choice, window span) int64 {
	const (
		second = 1000
		minute = 60 * second
		hour   = 60 * minute
	)
	least := (window.To - window.From + maxBars - 1) / maxBars
	unit := int64(1)
	if !c.byRevision {
		for _, s := range []int64{
			10, 20, 50, 100, 200, 500, second, 2 * second, 5 * second, 10 * second, 30 * second,
			minute, 2 * minute, 5 * minute, 10 * minute, 30 * minute, hour, 2 * hour, 6 * hour, 12 * hour,
		} {
			if s >= least {
				return s
			}
		}
		unit = 24 * hour
	}
	for ; ; unit *= 10 {
		for _, s := range []int64{unit, 2 * unit, 5 * unit} {
			if s >= least {
				return s
			}
		}
	}
}

// mostFirst returns names in the order of their counts.
func mostFirst(counts map[string]int) []string {
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
}
