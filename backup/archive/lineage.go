// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// lineage tells the snapshots of one store from those of another. The cluster id does not: clusters whose members have
// the same URLs have the same id, and so has a cluster that lost its data and began anew. Nor does the revision, which
// catches up.
//
// A store never changes its past: it adds later revisions, and compactions remove rows. So what a later snapshot has of
// the revisions of an earlier snapshot, the earlier one has too. The oldest rows are enough to see that.
type lineage struct {
	// Writes are the oldest writes that are not compacted, by their revisions, keys and values.
	Writes marks `json:"writes,omitempty"`
	// Keys are the oldest keys that exist, by the revisions that created them.
	Keys marks `json:"keys,omitempty"`
	// Blurred says that each sum has only its lowest byte.
	Blurred bool `json:"blurred,omitempty"`
}

// blurred returns the lineage for the plain manifest of encrypted data. A whole sum would confirm the guess of a row.
// One byte confirms nothing, and the bytes of many rows still tell two stores apart.
func (l *lineage) blurred() *lineage {
	blur := func(all marks) (short marks) {
		for _, m := range all {
			short = append(short, mark{m.Revision, m.Sum & 0xff})
		}
		return short
	}
	return &lineage{Writes: blur(l.Writes), Keys: blur(l.Keys), Blurred: true}
}

// mark stands for a row.
type mark struct {
	Revision int64
	Sum      uint32
}

// MarshalText implements encoding.TextMarshaler.
func (m mark) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%d %08x", m.Revision, m.Sum), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *mark) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "%d %x", &m.Revision, &m.Sum)
	return err
}

func (m mark) compare(o mark) int {
	return cmp.Or(cmp.Compare(m.Revision, o.Revision), cmp.Compare(m.Sum, o.Sum))
}

// marks are the lowest marks of a store, in ascending order.
type marks []mark

// maxMarks is part of the manifest's format: a shorter list has all marks of its store.
const maxMarks = 32

// add adds the mark of a row, if it is among the lowest.
func (all *marks) add(m mark) {
	if len(*all) == maxMarks && m.Revision > (*all)[maxMarks-1].Revision {
		return
	}
	at, _ := slices.BinarySearchFunc(*all, m, mark.compare)
	*all = slices.Insert(*all, at, m)[:min(len(*all)+1, maxMarks)]
}

// find looks for the marks of a later snapshot among those of a snapshot of a revision. It counts those that are there,
// and those that would be there if both were of one store.
func (all marks) find(later marks, revision int64, blurred bool) (found, missing int) {
	if blurred && len(all) == maxMarks { // the sums no longer tell which rows of the last revision are in the list
		revision = all[maxMarks-1].Revision - 1
	}
	for _, m := range later {
		if slices.Contains(all, m) {
			found++
			continue
		}
		// A full list says nothing about the marks above its last one.
		inRange := len(all) < maxMarks || m.compare(all[len(all)-1]) < 0
		if m.Revision <= revision && inRange {
			missing++
		}
	}
	return found, missing
}

// descent says whether the store of one snapshot has grown out of that of another.
type descent int

const (
	disproved descent = iota
	unproved          // a manifest has no lineage, or the old rows are gone
	proved
)

// descent returns what the manifests tell about m and an earlier snapshot.
func (m *Manifest) descent(earlier *Manifest) descent {
	if m.Revision < earlier.Revision {
		return disproved
	}
	if m.Lineage == nil || earlier.Lineage == nil {
		return unproved
	}
	old, later := earlier.Lineage, m.Lineage
	if old.Blurred || later.Blurred {
		old, later = old.blurred(), later.blurred()
	}
	writes, otherWrites := old.Writes.find(later.Writes, earlier.Revision, old.Blurred)
	keys, otherKeys := old.Keys.find(later.Keys, earlier.Revision, old.Blurred)
	switch {
	case otherWrites > writes, otherKeys > keys:
		return disproved
	case otherWrites+otherKeys > 0 && !m.raisedAbove(earlier): // the restore of an older snapshot brings rows back
		return disproved
	case writes > 0: // keys prove nothing: each Kubernetes begins with the same ones
		return proved
	}
	return unproved
}

// raisedAbove says whether all revisions of an earlier snapshot count as compacted in m, as they do after a restore.
func (m *Manifest) raisedAbove(earlier *Manifest) bool { return m.CompactRevision > earlier.Revision }

// bumpedAbove says whether the store of m has objects, and got its revision by a restore after an earlier snapshot. An
// entry of the WAL adds at most one revision, so a store that began anew can't get this far.
func (m *Manifest) bumpedAbove(earlier *Manifest) bool {
	return m.Objects() > 0 && m.raisedAbove(earlier) && m.Revision-int64(m.RaftIndex) > earlier.Revision+1
}

// GrewFrom says whether the manifests prove that the store of m has grown out of that of an earlier snapshot.
func (m *Manifest) GrewFrom(earlier *Manifest) bool { return m.descent(earlier) == proved }

// Supersedes says whether m may stand for an earlier snapshot, as far as their rows tell: it is of the same store, or
// of one that was restored from that store. An empty store supersedes no objects.
func (m *Manifest) Supersedes(earlier *Manifest) bool {
	switch {
	case m.Objects() == 0 && earlier.Objects() > 0:
		return false
	case m.ClusterID == earlier.ClusterID:
		return m.descent(earlier) != disproved
	}
	return m.descent(earlier) == proved && m.raisedAbove(earlier)
}

// ContinuedIn says whether the rows of a database file prove that its store has grown out of the snapshot's. Errors are
// Scan's.
func (m *Manifest) ContinuedIn(ctx context.Context, path string) (bool, error) {
	later := new(Manifest)
	if err := later.survey(ctx, path); err != nil {
		return false, err
	}
	return later.descent(m) == proved, nil
}

// summary describes a snapshot in a line of an error.
func (m *Manifest) summary() string {
	return fmt.Sprintf("%s (cluster %s, revision %d, objects: %d)", m.Name, m.ClusterID, m.Revision, m.Objects())
}
