// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"slices"
)

// maxPageBytes bounds the keys and values of a Page. It is enough for kubectl's 500 Pods.
const maxPageBytes = 8 << 20

// Page keeps the first keys of those that it gets in any order: at most Limit, and fewer if their values are large. The
// first key always fits.
type Page struct {
	Limit int
	// Keys are in order.
	Keys []string
	// Next is the first key that did not fit, or empty.
	Next string

	sizes []int
	bytes int
}

// Add offers a key whose value has a size. It returns the keys that do not fit any more, perhaps this one. A key that
// the page has is not counted again.
func (p *Page) Add(key string, size int) (dropped []string) {
	if p.Next != "" && key >= p.Next {
		return []string{key}
	}
	i, has := slices.BinarySearch(p.Keys, key)
	if has {
		return nil
	}
	size += len(key) // a key may be as large as a request
	p.Keys = slices.Insert(p.Keys, i, key)
	p.sizes = slices.Insert(p.sizes, i, size)
	p.bytes += size
	for len(p.Keys) > 1 && p.overLimit() {
		last := len(p.Keys) - 1
		p.Next = p.Keys[last]
		p.bytes -= p.sizes[last]
		p.Keys = p.Keys[:last]
		p.sizes = p.sizes[:last]
		dropped = append(dropped, p.Next)
	}
	return dropped
}

func (p *Page) overLimit() bool { return len(p.Keys) > p.Limit || p.bytes > maxPageBytes }

// Fill offers the keys of the selected versions to a page. It reads no block that begins after the page. admit and the
// errors are as for Versions.
func (s *Store) Fill(ctx context.Context, q Query, admit func(bytes int64) error, page *Page) error {
	narrow := func() {
		if page.Next != "" {
			q.End = []byte(page.Next)
		}
	}
	narrow()
	return s.kept(ctx, &q, byKey, admit, func(v Version) error {
		page.Add(string(v.Key), len(v.Value))
		narrow()
		return nil
	})
}
