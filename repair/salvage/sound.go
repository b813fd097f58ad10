// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package salvage

import (
	"cmp"
	"context"
	"math"
)

// Sound describes a file in which no fault was found.
type Sound struct {
	// Index is its last entry.
	Index    uint64
	Revision int64
	// Unchecked has the keys of the large values that the WAL does not have, and Doubts those of them that show signs
	// of a lost block.
	Unchecked []string
	Doubts    Doubts
	// IsAhead says that the WAL lacks the last entry. newlyUnchecked then counts the unchecked values that are not
	// simply older than the WAL.
	IsAhead        bool
	newlyUnchecked int
}

// Check reads the file as etcd would, and compares it with its WAL, which may be nil. See IsDamage for its errors.
func (f *File) Check(ctx context.Context, w *WAL) (*Sound, error) {
	p, err := f.currentParts(ctx)
	if err != nil {
		return nil, err
	}
	s := newState()
	err = f.eachRow(ctx, p.rows, p.compacted(), func(r row) error {
		s.add(r)
		return nil
	})
	if err != nil {
		return nil, err
	}
	sound := &Sound{Index: p.AppliedIndex, Revision: max(s.last, p.Revision), Unchecked: s.unchecked(w)}
	if w == nil {
		return sound, nil
	}
	if p.AppliedIndex == 0 {
		return nil, damagef("the file has no applied entry, which happens when etcd recreates a lost file")
	}
	if err := f.checkBeginning(ctx, s, w, p.AppliedIndex); err != nil {
		return nil, err
	}
	if sound.Doubts, err = f.findDoubts(ctx, w, s); err != nil {
		return nil, err
	}
	// An etcd that starts on a WAL without its end gives the lost indexes to entries of a later term.
	isReplaced := p.AppliedTerm != 0 && w.Term(p.AppliedIndex) > p.AppliedTerm
	if sound.IsAhead = p.AppliedIndex > w.End() || isReplaced; sound.IsAhead {
		sound.newlyUnchecked = max(w.countNewlyUnchecked(s), len(sound.Doubts))
		return sound, nil
	}
	if err := w.compare(ctx, s, p, p.AppliedIndex); err != nil {
		return nil, err
	}
	return sound, w.checkLeases(s, p)
}

// currentParts returns those that the meta page names.
func (f *File) currentParts(ctx context.Context) (*parts, error) {
	switch {
	case f.count == 0:
		return nil, damagef("the file is missing or empty")
	case f.meta == nil:
		return nil, damagef("the file has lost its first pages")
	case f.meta.pages > f.count:
		return nil, damagef("the file is cut off after %d of %d pages", f.count, f.meta.pages)
	}
	p, err := f.readParts(ctx, f.meta.root)
	if err != nil {
		return nil, err
	}
	return p, p.leaseDamage
}

// checkBeginning finds a tree whose top page has the content of a lower one: other recent pages then name older rows
// that nothing has deleted.
func (f *File) checkBeginning(ctx context.Context, s *state, w *WAL, index uint64) error {
	first := cmp.Or(s.first, math.MaxInt64)
	if revisionOf(f.first) >= first {
		return nil
	}
	recent, err := f.recentRowsBefore(ctx, first, w.lowestRevision(s, index))
	if err != nil {
		return err
	}
	// Of the keys that the tree lacks, these have the newest put before it, and the newest row that may end the key.
	put := map[string]int64{}
	ended := map[string]int64{}
	err = f.eachCopy(ctx, func(r row) {
		key := string(r.Key)
		switch _, exists := s.keys[key]; {
		case exists:
		case r.Tombstone, r.Lease != 0:
			ended[key] = max(ended[key], r.Revision)
		case r.isPut() && recent[r.position()]:
			put[key] = max(put[key], r.Revision)
		}
	})
	if err != nil {
		return err
	}
	for key, revision := range put {
		if ended[key] < revision && !w.mayRemove(key, index) {
			return damagef("the file's rows begin after revision %d of the key %.300q, although that key was never deleted", revision, key)
		}
	}
	return nil
}

// recentRowsBefore returns the rows before a revision that are named by a page which also reaches the WAL's revisions.
// Any other page proves nothing: a free page may keep a row long after its tombstone was compacted and overwritten.
func (f *File) recentRowsBefore(ctx context.Context, before, walBegins int64) (map[position]bool, error) {
	rows := map[position]bool{}
	return rows, f.eachNode(ctx, func(_ uint64, n *node) {
		if revisionOf(n.elements[len(n.elements)-1].key) < walBegins {
			return
		}
		for _, e := range n.elements {
			if revision := revisionOf(e.key); revision > 0 && revision < before {
				rows[positionOf(e.key)] = true
			}
		}
	})
}

// checkLeases finds a key that would never expire, although the WAL has granted its lease.
func (w *WAL) checkLeases(s *state, p *parts) error {
	stored := p.leases()
	inWAL := w.leasesAt(p.AppliedIndex)
	for key, v := range s.keys {
		_, isStored := stored[v.lease]
		if _, isInWAL := inWAL[v.lease]; v.lease != 0 && isInWAL && !isStored {
			return damagef("the file is missing the lease of the key %.300q", key)
		}
	}
	return nil
}

func (w *WAL) countNewlyUnchecked(s *state) (count int) {
	oldest := s.last // of the values that the WAL has
	for _, v := range s.keys {
		if w.hasPut(v.sum, w.Last) {
			oldest = min(oldest, v.revision)
		}
	}
	for _, v := range s.keys {
		if v.revision >= oldest && v.isUnchecked(w) {
			count++
		}
	}
	return count
}
