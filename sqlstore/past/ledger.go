// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
)

// This file decides who loses versions. The unit is a resource, because the catalogue can record where the history of
// a resource begins, but not where that of an object begins.

// part is what one compaction has added to one file for one resource, or the stubs that it has added.
type part struct {
	revision int64 // of the compaction
	size     int64 // with its rows in the catalogue
	length   int64 // in the file
	end      int64 // of its last block in the file
}

// queue has the parts of a resource, from the oldest compaction to the newest. The parts in shared files have a queue
// of their own, because their space is only freed with that of the other resources.
type queue struct {
	resource string
	shared   bool
	parts    []part
	size     int64
}

// ledger lists what the history contains, and what it is about to lose.
type ledger struct {
	queues      []*queue
	compactions []int64 // their revisions, in order
	total       int64
	lost        losses
}

// selectLedger reads only the index of the blocks.
const selectLedger = `SELECT resource, shared, revision, sum(size), sum(length), max(position + length)
	FROM run CROSS JOIN block ON block.run = run.id GROUP BY resource, shared, revision
	UNION ALL SELECT ?, 0, revision, size, 0, 0 FROM stub_run`

func readLedger(ctx context.Context, tx *sql.Tx) (*ledger, error) {
	l := &ledger{lost: losses{}}
	if err := list(ctx, tx, &l.compactions, "SELECT revision FROM run UNION SELECT revision FROM stub_run ORDER BY 1"); err != nil {
		return nil, err
	}
	rows, err := tx.QueryContext(ctx, selectLedger+" ORDER BY 1, 2, 3", stubs)
	if err != nil {
		return nil, err
	}
	for rows.Next() {
		var resource string
		var shared bool
		var p part
		if err := rows.Scan(&resource, &shared, &p.revision, &p.size, &p.length, &p.end); err != nil {
			return nil, errors.Join(err, rows.Close())
		}
		l.add(resource, shared, p)
	}
	return l, errors.Join(rows.Err(), rows.Close())
}

// add adds a part. The parts of a queue must come together, and in order.
func (l *ledger) add(resource string, shared bool, p part) {
	last := len(l.queues) - 1
	if last < 0 || l.queues[last].resource != resource || l.queues[last].shared != shared {
		l.queues = append(l.queues, &queue{resource: resource, shared: shared})
		last++
	}
	q := l.queues[last]
	q.parts = append(q.parts, p)
	q.size += p.size
	l.total += p.size
}

// used returns how many bytes the parts take in each file, by name.
func (l *ledger) used() map[string]int64 {
	used := map[string]int64{}
	for _, q := range l.queues {
		for _, p := range q.parts {
			used[fileName(p.revision, q.resource, q.shared)] += p.length
		}
	}
	return used
}

// addUnused adds the bytes that deleted blocks have left in shared files, because these take space, too.
func (l *ledger) addUnused(sizes map[string]int64) {
	used := l.used()
	for _, revision := range l.compactions {
		name := fileName(revision, "", true)
		if used[name] > 0 && sizes[name] > used[name] {
			l.add("", true, part{revision: revision, size: sizes[name] - used[name]})
		}
	}
}

// cutMissing cuts each resource of which a file is missing or too short. It returns an error that names such a file.
func (l *ledger) cutMissing(sizes map[string]int64) (cause error) {
	for _, q := range l.queues {
		for _, p := range q.parts {
			if name := fileName(p.revision, q.resource, q.shared); sizes[name] < p.end {
				cause = fmt.Errorf("%s is missing or too short", name)
				l.lost.addEarly(q.resource, corruptSuffix, p.revision)
			}
		}
	}
	for _, q := range l.queues {
		l.remove(q, max(l.lost[""], l.lost[q.resource]))
	}
	return cause
}

// cutOld cuts the parts of a queue up to a compaction, because of their age.
func (l *ledger) cutOld(q *queue, revision int64) {
	if l.remove(q, revision) && q.resource != "" {
		l.lost.add(q.resource, revision)
	}
}

// remove removes the parts of a queue up to a compaction, and says whether there were any.
func (l *ledger) remove(q *queue, revision int64) (some bool) {
	for len(q.parts) > 0 && q.parts[0].revision <= revision {
		q.size -= q.parts[0].size
		l.total -= q.parts[0].size
		q.parts = q.parts[1:]
		some = true
	}
	return some
}

// weight is the size of a queue times the age of its oldest part. The age is counted in compactions, and the newest has
// the age 1. So a resource that writes four times as much as another keeps half as many compactions, and a large
// deletion stays while smaller parts of a day ago make room for it.
func (l *ledger) weight(q *queue) float64 {
	if len(q.parts) == 0 {
		return 0
	}
	older, _ := slices.BinarySearch(l.compactions, q.parts[0].revision)
	return float64(q.size) * float64(len(l.compactions)-older)
}

// cutExcess cuts the oldest part of the heaviest queue until the rest fits into a limit.
func (l *ledger) cutExcess(limit int64) {
	for l.total > limit {
		q := slices.MaxFunc(l.queues, func(a, b *queue) int { return cmp.Compare(l.weight(a), l.weight(b)) })
		if q.shared || isFoundation(q.resource) {
			l.cutOldest(q.resource)
			continue
		}
		l.lost.addEarly(q.resource, crowdedSuffix, q.parts[0].revision)
		l.remove(q, q.parts[0].revision)
	}
}

// cutOldest cuts the oldest compaction of all resources, for a resource that can't lose a part alone.
func (l *ledger) cutOldest(resource string) {
	oldest := l.compactions[len(l.compactions)-1]
	for _, q := range l.queues {
		if len(q.parts) > 0 {
			oldest = min(oldest, q.parts[0].revision)
		}
	}
	for _, q := range l.queues {
		l.remove(q, oldest)
	}
	l.lost.add("", oldest)
	switch resource {
	case "": // the unused bytes
	case stubs:
		l.lost.add(secrets+crowdedSuffix, oldest)
	default:
		l.lost.add(resource+crowdedSuffix, oldest)
	}
}
