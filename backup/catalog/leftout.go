// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"fmt"
	"slices"
	"time"

	"keelson.io/keelson/backup/archive"
)

// LeftOut are stored writes of one timeline that a restored store lacks.
type LeftOut struct {
	Timeline archive.ID `json:"timeline,omitzero"`
	// Writes counts the revisions. Revision and Time are those of the last one.
	Writes   int64     `json:"writes"`
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time"`
	// How has the words of the restore that gets them.
	How string `json:"how"`

	older bool // than the restored point in time, by the clocks
}

// String returns a sentence for people.
func (l LeftOut) String() string {
	kind := "later"
	if l.older {
		kind = "other"
	}
	writes := fmt.Sprintf("%d %s writes are", l.Writes, kind)
	if l.Writes == 1 {
		writes = "1 " + kind + " write is"
	}
	return fmt.Sprintf("%s in the backups but left out of this restore, up to rev:%d (%s). If you want those writes, restore %s",
		writes, l.Revision, ShowTime(l.Time), l.How)
}

// LeftOut returns the writes that came after a revision of a plan's timeline: in it, and in the timelines that have
// succeeded it or have run beside it. Writes that an earlier restore has left out do not count again, nor do
// those of a timeline that an operator has dropped for this one.
func (p *Plan) LeftOut(revision int64) (all []LeftOut) {
	c := p.Catalog
	own := p.timeline
	if own == nil {
		return nil
	}
	later := []*Timeline{own}
	for i := 0; i < len(later); i++ {
		for _, t := range c.Timelines {
			_, beganAfter := t.tookOver(later[i]) // also if that one has gone on beside it
			isLater := beganAfter || c.succeeds(t, later[i]) || slices.Contains(c.Heads(), t)
			goesOn := isLater && t.Related(own) && !t.Cluster().IsClone()
			if goesOn && !slices.Contains(later, t) {
				later = append(later, t)
			}
		}
	}
	for _, t := range later {
		end := t.End()
		left := LeftOut{Timeline: t.ID, Writes: end.Revision - t.sharedWith(own, revision), Revision: end.Revision, Time: end.Time.UTC()}
		left.older = t != own && t.lastWrite().Before(own.writtenAt(revision))
		switch {
		case left.Writes <= 0, c.wasDroppedFor(t, own):
			continue
		case t.ID == 0:
			left.How = "the snapshot " + t.Newest().Name
		default:
			left.How = fmt.Sprintf("the backup location with --timeline %s --at latest", t.ID)
		}
		all = append(all, left)
	}
	return all
}

// sharedWith returns the revision after which the writes of t are missing in the store of a revision of own.
func (t *Timeline) sharedWith(own *Timeline, revision int64) int64 {
	switch {
	case t == own, t.mayShareWAL(own):
		return revision
	case t == own.Parent && own.Descent != nil && own.Descent.Parent.Revision != 0:
		return own.Descent.Parent.Revision
	case t.Descent != nil && t.Descent.Revision != 0:
		return t.Descent.Revision
	case t.ID == 0 && t.Parent != nil && t.Parent.Cluster() == t.Cluster(): // a person has saved more than the log has
		return min(t.Parent.End().Revision, t.Snapshots[0].Revision)
	}
	return t.Snapshots[0].Revision
}

// orphanWarnings returns a warning for each WAL archive that is later than a snapshot, and has no snapshot of its own.
// No restore gets its writes, so they are no LeftOut.
func (c *Catalog) orphanWarnings(base *archive.Manifest) (texts []string) {
	for _, f := range c.Orphans() {
		if f.Revision > base.Revision {
			texts = append(texts, fmt.Sprintf("the timeline %s has writes up to rev:%d (%s) that cannot be restored, "+
				"because it has no snapshot",
				f.After.Timeline, f.Revision, ShowTime(f.Time)))
		}
	}
	return texts
}
