// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"slices"
	"sync"

	"keelson.io/keelson/sqlstore/mvcc"
)

// pinnedViews bounds the views that a store keeps for further pages at a fixed revision.
const pinnedViews = 16

// pins keeps the views of limited Ranges that had more keys to return. The next pages ask for the same revision, and on
// its own view their count is O(log n) instead of a scan. The view that was not used for longest makes room for a new
// one.
type pins struct {
	limit int

	mu       sync.Mutex
	views    []*mvcc.View // in the order of their last use
	restores int          // of views that may be added
}

func (p *pins) add(w *mvcc.View) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.Restores != p.restores {
		return // the view was read while its database was being replaced
	}
	for _, old := range p.views {
		if old.Revision == w.Revision {
			return
		}
	}
	if len(p.views) >= p.limit {
		p.views = append(p.views[:0], p.views[1:]...)
	}
	p.views = append(p.views, w)
}

// get returns a view whose own revision is rev, nil if none is pinned.
func (p *pins) get(rev int64) *mvcc.View {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, w := range p.views {
		if w.Revision == rev {
			p.views = append(slices.Delete(p.views, i, i+1), w)
			return w
		}
	}
	return nil
}

// dropBelow removes the views that a compaction at rev has made unreadable.
func (p *pins) dropBelow(rev int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.views = slices.DeleteFunc(p.views, func(w *mvcc.View) bool { return w.Revision < rev })
}

// clear removes all views, and from now on accepts only views of a later database.
func (p *pins) clear(restores int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.views, p.restores = nil, restores
}
