// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"cmp"
	"context"

	"keelson.io/keelson/sqlstore/past"
)

// Page has the objects at a point in time whose keys follow each other.
type Page struct {
	Period
	// Objects are in the order of their keys. A page may be empty although another one follows.
	Objects []Version
	// Next is the key from which the next page is read. It is empty after the last page.
	Next string
}

// PageQuery asks for the first objects at a point in time, from a key on.
type PageQuery struct {
	Selection
	At Moment
	// From is empty for the first page. Limit is the most objects that are wanted, and at least 1.
	From  string
	Limit int
}

// ReadPage reads a page, which has at most 8 MiB or one object. A keelson reads no value outside of it. A source
// that knows no pages passes the whole selection, which takes longer but no more memory. Errors: those of Read.
func ReadPage(ctx context.Context, source Source, q PageQuery) (Page, error) {
	keys := past.Page{Limit: q.Limit}
	found := map[string]Version{}
	query := Query{Selection: q.Selection, Since: q.At, Until: q.At, from: q.From, limit: q.Limit}
	period, err := source.Read(ctx, query, func(v Version) error {
		found[v.Key] = v
		for _, key := range keys.Add(v.Key, len(v.Value)) {
			delete(found, key)
		}
		return nil
	})
	if err != nil {
		return Page{}, err
	}
	page := Page{Period: period, Next: cmp.Or(keys.Next, period.next)}
	for _, key := range keys.Keys {
		page.Objects = append(page.Objects, found[key])
	}
	return page, nil
}
