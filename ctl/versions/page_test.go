// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// unpaged is a source that knows no pages. It sends all its keys in their order here.
type unpaged struct {
	Source
	keys []string
}

func (u unpaged) Read(_ context.Context, q Query, fn func(Version) error) (p Period, _ error) {
	pass := q.once(&p, fn)
	for _, key := range u.keys {
		if err := pass(&past.Version{Row: sqldb.Row{Key: []byte(key), Revision: 2}}, 0); err != nil {
			return p, err
		}
	}
	return p, nil
}

func TestPagesOfUnpagedSource(t *testing.T) {
	var want, got []string
	for n := range 100 {
		want = append(want, fmt.Sprintf("/registry/pods/a/%03d", n))
	}
	sent := slices.Concat(want, want[:50]) // a version may come twice
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(sent), func(i, j int) { sent[i], sent[j] = sent[j], sent[i] })
	q := PageQuery{Selection: Selection{Prefix: "/registry"}, At: Moment{Revision: 2}, Limit: 7}
	for more := true; more; more = q.From != "" {
		page, err := ReadPage(t.Context(), unpaged{keys: sent}, q)
		if err != nil || len(page.Objects) != min(q.Limit, len(want)-len(got)) {
			t.Fatalf("the page from %q has %d objects: %v", q.From, len(page.Objects), err)
		}
		for _, v := range page.Objects {
			got = append(got, v.Key)
		}
		q.From = page.Next
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages have %v", got)
	}
}
