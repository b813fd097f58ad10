// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
)

// shrinking is a Source whose history is deleted between reads.
type shrinking struct {
	versions.Source
	reads, deletions int
}

func (s *shrinking) Read(context.Context, versions.Query, func(versions.Version) error) (versions.Period, error) {
	s.reads++
	return versions.Period{Until: 99, Oldest: int64(min(s.reads/2, s.deletions)), OldestTime: noon}, nil
}

// TestHistoryDeletedBetweenReads covers that a command reads again if the first reads found more than the last ones.
func TestHistoryDeletedBetweenReads(t *testing.T) {
	for deletions, want := range map[int]error{0: nil, 1: nil, 99: versions.ErrDeleted} {
		o := &Reader{Source: &shrinking{deletions: deletions}}
		runs := 0
		err := o.repeat(func() error {
			runs++
			for _, plural := range []string{"pods", "nodes"} {
				if _, err := o.Read(t.Context(), versions.Query{Selection: versions.Selection{Resource: &registry.Resource{Plural: plural}}}, nil); err != nil {
					return err
				}
			}
			_, err := o.CheckHistory(t.Context(), versions.Moment{})
			return err
		})
		if !errors.Is(err, want) || runs != 1+min(deletions, 2) {
			t.Errorf("%d deletions: %d runs, %v", deletions, runs, err)
		}
	}
}

// aged is a Source that says how far the history of each resource goes back.
type aged struct {
	versions.Source
	periods map[string]versions.Period
}

func (a aged) Read(_ context.Context, q versions.Query, _ func(versions.Version) error) (versions.Period, error) {
	return a.periods[q.Resource.Plural], nil
}

// TestShortHistory asks a member for more than its retention. Nodes have never changed, and Secrets are not kept.
func TestShortHistory(t *testing.T) {
	source := aged{periods: map[string]versions.Period{
		"deployments": {Since: 50, Oldest: 60}, "pods": {Since: 50, Oldest: 61}, "nodes": {Since: 50},
		"secrets": {Since: 50, Oldest: 90, Shorter: true},
	}}
	const all = "deployments nodes pods secrets"
	since := versions.Moment{Revision: 50}
	for _, test := range []struct {
		read       string
		since      versions.Moment
		short, err string
	}{
		{all, since, "", "begins at revision 61"},
		{all, versions.Moment{}, "secrets", ""},
		{"nodes secrets", since, "secrets", ""},
		{"nodes", since, "", ""},
		{"secrets", since, "", "begins at revision 90"},
		{"secrets", versions.Moment{}, "", ""},
	} {
		o := &Reader{Warn: func(string) {}, Source: source}
		for _, plural := range strings.Fields(test.read) {
			q := versions.Query{Selection: versions.Selection{Resource: &registry.Resource{Plural: plural}}}
			if _, err := o.Read(t.Context(), q, nil); err != nil {
				t.Fatal(err)
			}
		}
		short, err := o.CheckHistory(t.Context(), test.since)
		if strings.Join(slices.Sorted(maps.Keys(short)), " ") != test.short || (err == nil) != (test.err == "") || err != nil && !strings.Contains(err.Error(), test.err) {
			t.Errorf("%+v: %v, %v", test, short, err)
		}
	}
}
