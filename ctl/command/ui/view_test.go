// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"maps"
	"net/url"
	"slices"
	"testing"
	"time"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/undo"
)

// sample has a write without a time, one by a member whose clock is behind, and one after the revision of the load.
func sample() *writes {
	at := func(second int64) time.Time { return time.Unix(1000+second, 0) }
	return newWrites([]history.Edit{
		{Revision: 9, Time: at(60), Operation: "create", Object: "pods/late", Namespace: "shop", Manager: "kubectl"},
		{Revision: 2, Operation: "create", Object: "namespaces/attic", Manager: history.UnknownWriter},
		{Revision: 3, Time: at(10), Operation: "create", Object: "pods/web", Namespace: "shop", Manager: "kubectl"},
		{Revision: 4, Time: at(20), Operation: "update", Object: "pods/web", Namespace: "shop", Manager: "hpa or kubectl"},
		{Revision: 5, Time: at(15), Operation: "update", Object: "pods/web", Namespace: "shop", Manager: "hpa"},
		{Revision: 6, Time: at(30), Operation: "delete", Object: "pods/web", Namespace: "shop", Manager: "(deletion)"},
		{Revision: 7, Time: at(40), Operation: "delete", Object: "namespaces/attic", Manager: "(deletion)"},
		{Revision: 8, Time: at(50), Operation: "create", Object: "-odd/one", Manager: "nul\x00"},
	}, about{Newest: 8})
}

var plainBuilder = commandBuilder{Commands: undo.Commands{Program: "keelsonctl"}}

func viewOf(t *testing.T, all *writes, query string) view {
	t.Helper()
	q, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	c, err := parseChoice(q)
	if err != nil {
		t.Fatal(err)
	}
	return all.view(c, plainBuilder)
}

func TestAPeriodIsARangeOfRevisions(t *testing.T) {
	v := viewOf(t, sample(), "from=1020000&to=1030000")
	if len(v.Rows) != 2 || v.Rows[0].Revision != 4 || v.Rows[1].Revision != 5 || v.Rows[1].Time != 1015000 {
		t.Errorf("got %+v, want the revisions 4 and 5 with their own times", v.Rows)
	}
	if v.Known != 7 || len(v.About.Warnings) != 1 {
		t.Errorf("got %d writes and the warnings %q, want 7 and one about the missing time", v.Known, v.About.Warnings)
	}
}

func TestWithoutTimesTheAxisHasRevisions(t *testing.T) {
	edits := []history.Edit{{Revision: 5, Object: "pods/a"}, {Revision: 7, Object: "pods/b"}}
	v := viewOf(t, newWrites(edits, about{Newest: 7}), "")
	if line := v.Timeline; line.Axis != "revision" || line.Start != 5 || line.Bars != 3 {
		t.Errorf("got %+v, want bars for the revisions 5 to 7", line)
	}
}

// FuzzChoice checks that each URL gives an error or a view of bounded size, whose bars have all listed changes.
func FuzzChoice(f *testing.F) {
	for _, seed := range []string{
		"", "by=manager&page=7", "start=1&end=1125899906842624", "axis=revision&start=4&end=5", "from=2&to=1", "page=-1", "incident=3+4", `manager="`,
	} {
		f.Add(seed)
	}
	all := sample()
	f.Fuzz(func(t *testing.T, query string) {
		q, _ := url.ParseQuery(query) // as the server, which takes the good parts
		c, err := parseChoice(q)
		if err != nil {
			return
		}
		v := all.view(c, plainBuilder)
		drawn := 0
		for _, s := range v.Timeline.Series {
			for bar := range v.Timeline.Bars {
				drawn += s.Writes[bar] + s.Deletions[bar]
			}
		}
		someNotDrawn := c.period == (span{}) && drawn < v.Total
		if v.Timeline.Bars > maxBars+1 || len(v.Rows) != v.Total || someNotDrawn {
			t.Errorf("%d bars with %d writes, %d rows of %d changes", v.Timeline.Bars, drawn, len(v.Rows), v.Total)
		}
	})
}

func TestAResourceKeepsItsColour(t *testing.T) {
	colours := func(all *writes, query string) map[string]int {
		byName := map[string]int{}
		for _, s := range viewOf(t, all, query).Timeline.Series {
			byName[s.Name] = s.Colour
		}
		return byName
	}
	lines := []string{"1 kubectl shop services/a", "2 kubectl shop services/b", "3 kubectl attic pods/a"}
	first := script(t, lines...)
	first.colours = palette{}.with(first.all)
	later := script(t, append(lines, slices.Repeat([]string{"4 kubectl attic limitranges/l"}, 5)...)...)
	later.colours = first.colours.with(later.all)
	whole := colours(first, "")
	filtered := colours(first, "namespace=attic")
	loaded := colours(later, "")
	if whole["pods"] == whole["services"] || filtered["pods"] != whole["pods"] {
		t.Errorf("the colours are %v, and %v with a filter", whole, filtered)
	}
	if want := map[string]int{"services": whole["services"], "pods": whole["pods"], "limitranges": 2}; !maps.Equal(loaded, want) {
		t.Errorf("after a load, the colours are %v, want %v", loaded, want)
	}
}
