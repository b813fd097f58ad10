// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package restore

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/catalog"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/sqlstore"
)

// Compare prepares a member that is to continue alone, and returns the sides whose writes that would give up. backups
// is the zero Catalog if they can't be read. seen are the clusters that peers or a person have shown.
func Compare(s *datadir.Survivor, backups *catalog.Catalog, seen []catalog.Side) (later []catalog.Side, err error) {
	described, err := sqlstore.Describe(&s.State)
	if err != nil {
		return nil, err
	}
	m := catalog.MemberOf(archive.ID(s.ClusterID), archive.ID(s.MemberID), s.LastIndex, catalog.Stored{
		Timeline: described.Timeline, Descent: described.Descent, Applied: s.State.AppliedIndex, Term: s.State.AppliedTerm, Revision: s.State.Revision,
	})
	own := backups.Own(m)
	t := backups.Timeline(own)
	if n := len(backups.Timelines); t == nil && n > 0 { // it has no snapshot, and probably the flags of the others
		t = backups.Timelines[n-1]
	}
	if t != nil {
		s.MinLeaseTTL = minLeaseTTL(&archive.Manifest{Origin: backups.OriginOf(t.Newest())})
	}
	s.Highest = backups.Highest()
	lacked := backups.Lacks(m)
	for _, t := range lacked {
		later = append(later, backups.WholeSide(m, t))
	}
	for _, side := range seen {
		s.Highest = max(s.Highest, side.Revision)
		if !slices.ContainsFunc(later, func(known catalog.Side) bool { return known.Covers(side) }) {
			later = slices.Insert(later, 0, side)
		}
	}
	s.Behind = len(later) > 0
	s.Descent = func(index uint64, c datadir.Continued) string {
		d := Recovery(m, backups, index, c)
		d.Recovery = archive.ID(rand.Uint64() | 1<<63) // always 16 digits
		return d.Text()
	}
	return later, nil
}

// Recovery returns the descent of a recovered member, without its id. index is the entry that the recovery writes.
func Recovery(m *catalog.Member, backups *catalog.Catalog, index uint64, c datadir.Continued) *archive.Descent {
	own := backups.Own(m)
	d := &archive.Descent{
		Cause: archive.Recovered, ClusterID: m.ClusterID, Revision: c.Revision, Index: index,
		Parent: archive.Parent{ClusterID: m.ClusterID, Timeline: own, Index: m.Index, Revision: c.Last},
	}
	old := cmp.Or(m.Descent, new(archive.Descent))
	d.Root = cmp.Or(old.Root, old.Timeline)
	if own == 0 && m.Descent != nil { // the cluster has no timeline, and its data are still those of its parent
		d.Parent = old.Parent
	}
	if lacked := backups.Lacks(m); d.Root == 0 && len(lacked) > 0 { // as after etcdutl, which records no parent
		d.Root = lacked[0].RootID()
	}
	backups.Succeed(d)
	if len(backups.Timelines) > 0 {
		return d
	}
	// Without the backups, the member gives up only what it knows of.
	d.Known = old.Known
	maps.Copy(d.Ends, old.Ends)
	if own != 0 {
		d.Ends[own] = m.Index
	}
	return d
}
