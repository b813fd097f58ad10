// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"keelson.io/keelson/backup/archive"
)

// Succeed records in a descent where the timelines end that a new store takes over from. A restore, a promotion and a
// recovery all do so. A timeline that stores an entry beyond that has gone on, and the new store waits. If none does,
// "latest" is the new store from its first snapshot on.
func (c *Catalog) Succeed(d *archive.Descent) {
	d.Known = c.IDs()
	d.Ends = map[archive.ID]uint64{}
	if parent := c.statedParent(d.Parent); parent != nil {
		d.Root = cmp.Or(parent.RootID(), d.Root)
	}
	logged := c.Logged()
	parent := logged.Timeline(d.Parent.Timeline)
	for _, t := range logged.Timelines {
		if parent == nil || t.Related(parent) {
			d.Ends[t.ID] = logged.lastEntry(t)
		}
	}
	for _, f := range c.Orphans() { // its first snapshot may be on its way
		d.Ends[f.After.Timeline] = f.Last()
	}
}

// lastEntry returns where a timeline ends. ReadRecent does not list the files that a successor has recorded.
func (c *Catalog) lastEntry(t *Timeline) uint64 {
	index := t.End().Index
	for _, successor := range c.Timelines {
		recorded, _ := successor.tookOver(t)
		index = max(index, recorded)
	}
	return index
}

// Overruled has the values of --overrule-successor: the clusters that a person has given up.
type Overruled []string

// Has says whether a value names a side.
func (o Overruled) Has(side Side) bool {
	return slices.ContainsFunc(o, func(text string) bool {
		var given archive.ID
		return given.UnmarshalText([]byte(strings.TrimSpace(text))) == nil && given == side.ID
	})
}

// Begin completes the descent with which a leader begins a timeline. What a cluster has stored since the command is
// not taken over, unless it is overruled. Without a record of the command, the present ends count.
func (c *Catalog) Begin(d *archive.Descent, overruled Overruled) {
	recorded := d.Ends
	hasRecord := recorded != nil || d.Index != 0 // a recovery may have known no timeline
	c.Succeed(d)
	switch {
	case d.Cause == archive.Founded:
		d.Found = d.Ends
		d.Ends = nil
	case d.Cause == archive.Forked: // the parent has entries that this log lacks
		d.Ends[d.Parent.Timeline] = 0
	case hasRecord:
		me := &Member{ClusterID: d.ClusterID, Descent: d}
		for id := range d.Ends {
			d.Ends[id] = 0
		}
		maps.Copy(d.Ends, recorded)
		for _, t := range c.Logged().Timelines {
			if _, related := d.Ends[t.ID]; related && overruled.Has(me.SideOf(t)) {
				d.Ends[t.ID] = c.lastEntry(t)
			}
		}
	}
}

// IDs returns the ids of all timelines that have a snapshot or a file.
func (c *Catalog) IDs() []archive.ID {
	ids := c.Files.Timelines()
	for _, t := range c.Timelines {
		if t.ID != 0 && !slices.Contains(ids, t.ID) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}
