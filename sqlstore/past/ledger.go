// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
)

// This file decides who loses versions when the history is full. The unit is a resource, because the file can record
// where the history of a resource begins, but not where that of an object begins.

// part is what one compaction has added for one resource, or the stubs that it has added.
type part struct {
	revision int64 // of the compaction
	resource string
	size     int64
}

// ledger lists the parts of the history, from the oldest compaction to the newest.
type ledger []part

// cut selects the parts of a resource up to a compaction. An empty resource stands for all parts.
type cut struct {
	resource string
	revision int64
	crowded  string // the resource that takes more than half of the history, if that is the reason for the cut
}

func (c cut) selects(p part) bool {
	return p.revision <= c.revision && (c.resource == "" || c.resource == p.resource)
}

// isFoundation says whether an undo relies on a resource reaching back as far as all others. For example, an undo that
// finds a deleted PVC, and no deletion of its PersistentVolume, concludes that the volume was not deleted.
func isFoundation(resource string) bool {
	switch resource {
	case "namespaces", "customresourcedefinitions.apiextensions.k8s.io", "persistentvolumes", stubs:
		return true
	}
	return false
}

// selectLedger reads the index of all blocks, but none of their data.
const selectLedger = `SELECT revision, resource, size
	FROM (SELECT run AS id, resource, sum(size) AS size FROM block GROUP BY run, resource) JOIN run USING (id)
	UNION ALL SELECT revision, ?, size FROM stub_run ORDER BY revision`

func readLedger(ctx context.Context, tx *sql.Tx) (l ledger, err error) {
	rows, err := tx.QueryContext(ctx, selectLedger, stubs)
	if err != nil {
		return nil, err
	}
	for rows.Next() {
		var p part
		if err := rows.Scan(&p.revision, &p.resource, &p.size); err != nil {
			return nil, errors.Join(err, rows.Close())
		}
		l = append(l, p)
	}
	return l, errors.Join(rows.Err(), rows.Close())
}

// add adds bytes to a part of the newest compaction.
func (l *ledger) add(revision int64, resource string, size int64) {
	parts := *l
	for i := len(parts) - 1; i >= 0 && parts[i].revision == revision; i-- {
		if parts[i].resource == resource {
			parts[i].size += size
			return
		}
	}
	*l = append(parts, part{revision, resource, size})
}

// remove removes the parts of a cut, and returns them.
func (l *ledger) remove(c cut) ledger {
	removed := l.only(c.selects)
	*l = slices.DeleteFunc(*l, c.selects)
	return removed
}

func (l ledger) only(wanted func(part) bool) (some ledger) {
	for _, p := range l {
		if wanted(p) {
			some = append(some, p)
		}
	}
	return some
}

func (l ledger) total() (bytes int64) {
	for _, p := range l {
		bytes += p.size
	}
	return bytes
}

func (l ledger) sizes() map[string]int64 {
	sizes := map[string]int64{}
	for _, p := range l {
		sizes[p.resource] += p.size
	}
	return sizes
}

// resources returns the resources in the order in which their blocks are deleted. That takes several transactions, and
// the foundations must outlast the others in between, too.
func (l ledger) resources() []string {
	var others, foundations []string
	for _, resource := range slices.Sorted(maps.Keys(l.sizes())) {
		if isFoundation(resource) {
			foundations = append(foundations, resource)
		} else {
			others = append(others, resource)
		}
	}
	return append(others, foundations...)
}

// nextCut returns what a full history loses next. A resource that takes more than half of the limit loses its oldest
// part. Otherwise all resources lose the oldest compaction. The ledger must not be empty.
func (l ledger) nextCut(limit int64) cut {
	sizes := l.sizes()
	sizes[secrets] += sizes[stubs]
	delete(sizes, stubs)
	largest := slices.MaxFunc(slices.Sorted(maps.Keys(sizes)), func(a, b string) int { return cmp.Compare(sizes[a], sizes[b]) })
	if sizes[largest] <= limit/2 {
		return cut{revision: l[0].revision}
	}
	oldest := slices.IndexFunc(l, func(p part) bool { return p.resource == largest })
	onlyStubsAreLeft := oldest < 0
	if isFoundation(largest) || onlyStubsAreLeft {
		return cut{revision: l[0].revision, crowded: largest}
	}
	return cut{resource: largest, revision: l[oldest].revision, crowded: largest}
}

// earlyCut returns the next cut if the history has no room for another compaction like the last one. A run that makes
// this cut at its beginning can reuse all pages of the cut. But the run may turn out to be small enough to fit, so a
// large part of the history is never given up early.
func (l ledger) earlyCut(limit int64) (_ cut, ok bool) {
	if len(l) == 0 {
		return cut{}, false
	}
	c := l.nextCut(limit)
	freed := l.only(c.selects).total()
	newest := l[len(l)-1].revision
	expected := l.only(func(p part) bool { return p.revision == newest }).total()
	return c, freed <= limit/4 && l.total()+min(expected, freed) > limit
}
