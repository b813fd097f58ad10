// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/undo"
)

// unreadable is the state of an object whose content does not matter.
type unreadable struct{}

func (unreadable) Metadata() *metav1.PartialObjectMetadata { return nil }
func (unreadable) Content() *unstructured.Unstructured     { return nil }

// script returns updates from revision 11 on. Each is "SECOND MANAGER NAMESPACE TYPE/NAME", with "-" for no namespace.
func script(t *testing.T, lines ...string) *writes {
	t.Helper()
	var edits []history.Edit
	var facts []*undo.Write
	for k, line := range lines {
		words := strings.Fields(line)
		second, err := strconv.ParseInt(words[0], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		e := history.Edit{
			Revision: int64(11 + k), Time: time.Unix(second, 0), Operation: "update",
			Manager: words[1], Namespace: strings.Trim(words[2], "-"), Object: words[3],
		}
		edits = append(edits, e)
		resource, name, _ := strings.Cut(e.Object, "/")
		fact := undo.NewWrite(&undo.Stored{
			Object:   registry.Key{Resource: resource, Namespace: e.Namespace, Name: name},
			Revision: e.Revision, Time: e.Time, Managers: []string{e.Manager}, Before: unreadable{}, After: unreadable{},
		})
		if fact != nil {
			facts = append(facts, fact)
		}
	}
	all := newWrites(edits, about{Newest: 1000})
	all.group(undo.FindIncidents(facts, 0))
	return all
}

// day has the incidents 11, 12, 14, 15, 17, 18 and 19.
func day(t *testing.T) *writes {
	t.Helper()
	return script(t,
		"10 kubectl shop services/a", "11 rotator shop secrets/key", "12 kubectl shop services/b",
		"20 rotator shop secrets/key",
		"30 helm attic services/a", "31 helm - priorityclasses/high",
		"40 kubectl attic services/c",
		"50 renewer shop secrets/tls", "51 rotator shop secrets/key",
		"60 kube-controller-manager shop services/a")
}

func TestCommandsOfASelection(t *testing.T) {
	all := day(t)
	for query, want := range map[string]string{
		"":                                "",
		"from=13&to=14":                   "undo 11 -n shop",
		"from=11&to=15":                   "undo 11 -n shop; Not undone: 2 incidents of rotator",
		"from=11&to=15&manager=rotator":   "undo 12 14 -n shop",
		"from=14&to=15":                   "undo 14 -n shop",
		"from=18&to=20":                   "Not undone: 2 incidents of renewer, rotator",
		"from=15&to=16&namespace=attic":   "undo 15 -A",
		"from=11&to=21&search=services/c": "undo 17 -n attic",
		"from=20&to=21":                   "No incident is selected",
		"from=90&to=91":                   "No incident is selected",
		"incident=13":                     "undo 11 -n shop",
		"incident=17+11":                  "undo 11 17 -A",
		"incident=11+12":                  "undo 11 12 -n shop",
		"incident=20":                     "The selected incident was not found",
	} {
		var got []string
		for _, c := range viewOf(t, all, "axis=revision&"+query).Commands {
			got = append(got, cmp.Or(strings.TrimPrefix(c.Line, "keelsonctl "), c.Title))
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}

func TestIncidentsFollowTheNamespaceAndTheWindow(t *testing.T) {
	all := day(t)
	for query, want := range map[string]string{
		"":                "[19 18 17 15 11]",
		"namespace=attic": "[17 15]",
		"start=13&end=16": "[15 14 11]",
		"resource=pods":   "[19 18 17 15 11]",
	} {
		var ids []int64
		for _, row := range viewOf(t, all, "axis=revision&"+query).Incidents {
			ids = append(ids, row.ID)
		}
		if fmt.Sprint(ids) != want {
			t.Errorf("%s: got %v, want %s", query, ids, want)
		}
	}
}

func TestAnOwnerGetsNoCommandForAllNamespaces(t *testing.T) {
	all := day(t)
	all.about.Namespace = "attic"
	b := plainBuilder
	b.from.Access.IsConfined = true
	if got := b.forIncidents(all, all.withIDs([]int64{15})).Line; got != "keelsonctl undo 15 -n attic" {
		t.Errorf("got %s", got)
	}
}
