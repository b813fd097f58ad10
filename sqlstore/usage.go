// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/mvcc"
)

// Usage is the space that neighbouring keys of one resource and namespace take.
type Usage struct {
	Group, Resource, Namespace string
	Objects                    int64
	Bytes, HistoryBytes        int64 // of the newest versions, and of the older ones that are not compacted yet
	Watchers                   int64 // that get the events of the first key; 0 if the entry continues another
}

// UsagePage is a part of the answer of Usage.
type UsagePage struct {
	Revision int64
	Usages   []Usage
	NextKey  string // where the next page begins; "" if there is none
}

// usageCheckKeys is the number of keys after which Usage looks whether its context has ended.
const usageCheckKeys = 4096

// usageObjects bounds the objects of one entry, so that a caller can tell how large the pages of a list are.
const usageObjects = 1000

// Usage returns the space that the keys of a range take, by resource and namespace. It reads the index in memory alone.
// A page has at most limit entries, in key order; the numbers of entries with the same names add up. The store does no
// work for Usage before the call.
func (s *Store) Usage(ctx context.Context, key, end []byte, limit int) (UsagePage, error) {
	w := s.view.Load()
	page := UsagePage{Revision: w.Revision}
	keys := 0
	w.Entries(key, end, func(e *mvcc.Entry) bool {
		if keys++; keys%usageCheckKeys == 0 && ctx.Err() != nil {
			return false
		}
		name := usageOf(e.Key)
		last := len(page.Usages) - 1
		continues := last >= 0 && page.Usages[last].sameAs(&name)
		if !continues || page.Usages[last].Objects == usageObjects {
			if len(page.Usages) == limit {
				page.NextKey = e.Key
				return false
			}
			if !continues {
				name.Watchers = s.hub.Watchers(e.Key)
			}
			page.Usages = append(page.Usages, name)
			last++
		}
		page.Usages[last].add(e)
		return true
	})
	return page, ctx.Err()
}

// usageOf returns an empty Usage with the names in a key. Names that no object of Kubernetes can have become "other".
func usageOf(key string) Usage {
	k, ok := registry.Parse(key)
	if !ok || metrics.Label(k.Group) != k.Group || metrics.Label(k.Resource) != k.Resource || metrics.Label(k.Namespace) != k.Namespace {
		return Usage{Resource: metrics.OtherLabel}
	}
	return Usage{Group: k.Group, Resource: k.Resource, Namespace: k.Namespace}
}

func (u *Usage) sameAs(other *Usage) bool {
	return u.Namespace == other.Namespace && u.Resource == other.Resource && u.Group == other.Group
}

func (u *Usage) add(e *mvcc.Entry) {
	for i := range e.Len() {
		u.HistoryBytes += int64(e.Meta(i).Size)
	}
	if v := e.Last(); v.Exists() {
		u.Objects++
		u.Bytes += int64(v.Size)
		u.HistoryBytes -= int64(v.Size)
	}
}
