// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/walarchive"
)

// # What "latest" means
//
// "latest" is the last stored write of the only timeline that no other one has succeeded. LOCATION/latest and --at
// latest restore that write. Commands that read one snapshot take the newest one of that timeline.
//
// A timeline succeeds another if both have grown out of one store, and the other has stored nothing since this one
// began. The command that makes a store notes where the others ended (succeed.go), so no clock decides. Only for
// backups without such a note do the times and the revisions of the snapshots count, and they never overrule a record
// that two timelines have run side by side.
//
// Three kinds of timelines are passed over:
//
//   - A clone, unless the location has nothing else.
//   - A store that never had a key, if one with keys came after it.
//   - The side of a split brain whose WAL archive an operator has dropped.
//
// "latest" is refused if several timelines are left: there was a split brain, or a cluster was bootstrapped again
// without its data. It is also refused if the location has a trace of something later that can't be restored, or a
// follower's note that the later backups are elsewhere (lag.go).

// Latest returns the timeline that "latest" means, or the one that id names. Errors: ErrNotCovered, ErrAmbiguous, and
// that of CheckShared.
func (c *Catalog) Latest(id archive.ID) (*Timeline, error) {
	heads, err := c.eligible(id)
	if err != nil {
		return nil, err
	}
	if id == 0 {
		heads = c.Heads()
	}
	if len(heads) > 1 {
		return nil, ambiguous(whySeveral(heads), heads)
	}
	t := heads[0]
	end := endOf(t.periods[len(t.periods)-1])
	if err := c.CheckShared(t); err != nil {
		return nil, Offer(fmt.Errorf("%w. If nothing else is left, use the backups here, and give up any later writes",
			withLagChoices(err)), end)
	}
	if err := c.checkNothingLater(t, id); err != nil {
		return nil, Offer(err, end)
	}
	return t, nil
}

// eligible returns the timeline that id names, or for 0 all that may be chosen without a name.
func (c *Catalog) eligible(id archive.ID) ([]*Timeline, error) {
	if len(c.Timelines) == 0 {
		none := fmt.Errorf("%w: %s has no snapshot with a manifest. A restore must start from such a snapshot", ErrNotCovered, c.Place)
		if err := c.Lag.Check(walarchive.Edge{}); err != nil {
			none = errors.Join(none, withLagChoices(err))
		}
		return nil, errors.Join(append([]error{none}, c.Unusable...)...)
	}
	if t := c.Timeline(id); t != nil {
		return []*Timeline{t}, nil
	} else if id != 0 {
		return nil, fmt.Errorf("%w: no snapshot belongs to the timeline %s. The backup location contains:%s",
			ErrNotCovered, id, Describe(c.Timelines))
	}
	originals := slices.DeleteFunc(slices.Clone(c.Timelines), func(t *Timeline) bool { return t.Cluster().IsClone() })
	if len(originals) == 0 {
		return c.Timelines, nil
	}
	return originals, nil
}

// Heads returns the timelines that no other one has succeeded, without those that are passed over. A location with a
// snapshot has at least one.
func (c *Catalog) Heads() []*Timeline {
	all, _ := c.eligible(0) // an empty location has no head
	heads := slices.DeleteFunc(slices.Clone(all), func(t *Timeline) bool {
		return slices.ContainsFunc(all, func(other *Timeline) bool { return other != t && c.replaces(other, t) })
	})
	if len(heads) == 0 { // the clocks contradict each other
		return all
	}
	return heads
}

// replaces says whether a timeline keeps another from being a head.
func (c *Catalog) replaces(t, other *Timeline) bool {
	switch {
	case other.IsEmpty() && !t.Related(other):
		if t.IsEmpty() { // of two empty stores, the later one counts
			return t.began().After(other.began())
		}
		// An empty store that began after the end of t may be a cluster that has lost its data, so it stays a head.
		return !other.began().After(t.End().Time)
	case !t.Related(other):
		return false
	case c.succeeds(t, other):
		return true
	}
	dropped := other.ID != 0 && len(other.Files) == 0 && len(t.Files) > 0
	return dropped && !c.succeeds(other, t)
}

// wasDroppedFor says whether an operator has settled a split brain for a head, by dropping the WAL archive of t. The
// retention removes WAL archives, too, so a missing one says nothing beside a timeline that has a successor.
func (c *Catalog) wasDroppedFor(t, kept *Timeline) bool {
	return t != kept && c.replaces(kept, t) && !c.succeeds(kept, t) && slices.Equal(c.Heads(), []*Timeline{kept})
}

// succeeds says whether a timeline came after a related one, which has stored nothing since.
func (c *Catalog) succeeds(t, other *Timeline) bool {
	end := t.End()
	otherEnd := other.End()
	if last, noted := t.tookOver(other); noted {
		return otherEnd.Index <= last
	}
	if _, noted := other.tookOver(t); noted || end.Revision < otherEnd.Revision {
		return false
	}
	if t.cannotSucceed(other) {
		return false
	}
	if own := t.Parent; own != nil && own != other && other.ID != 0 && t.isAheadOf(own) {
		return c.succeeds(own, other) // to save a snapshot of one side settles no split brain
	}
	// A time in the future is that of a wrong clock. A manifest has whole seconds.
	otherEndedBy := func(limit time.Time) bool {
		return otherEnd.Time.After(c.now) || !otherEnd.Time.After(limit.Add(time.Second))
	}
	if t.mayShareWAL(other) {
		if end.Revision == otherEnd.Revision {
			return t.laterThan(other)
		}
		return otherEndedBy(end.Time)
	}
	if !otherEndedBy(t.begunBy()) { // the two have run side by side
		return false
	}
	return end.Revision > otherEnd.Revision || t.began().After(other.began())
}

// cannotSucceed says whether the leaders have recorded that another timeline began later than t, or has stored an entry
// since t began.
func (t *Timeline) cannotSucceed(other *Timeline) bool {
	if t.ID != 0 && other.Descent.Knows(t.ID) {
		return true
	}
	d := t.Descent
	if d == nil || other.ID == 0 {
		return false
	}
	if end, found := d.Found[other.ID]; found {
		return other.End().Index > end
	}
	return d.Known != nil && !d.Knows(other.ID)
}

// mayShareWAL says whether two timelines are of one cluster, and at least one has only snapshots that name no timeline.
// A person may have saved those while the cluster archived its WAL under the other.
func (t *Timeline) mayShareWAL(other *Timeline) bool {
	if t.Cluster() != other.Cluster() {
		return false
	}
	return t.ID == 0 || other.ID == 0
}

// begunBy returns a time at which a timeline had begun. Its first snapshot does not tell if that clock was behind.
func (t *Timeline) begunBy() time.Time {
	switch {
	case t.Descent == nil:
		return t.began()
	case t.Descent.Began.IsZero():
		return t.End().Time
	case t.Descent.Began.After(t.began()):
		return t.Descent.Began
	}
	return t.began()
}

// laterThan orders two timelines of one cluster that end with the same revision.
func (t *Timeline) laterThan(other *Timeline) bool {
	index := t.End().Index
	otherIndex := other.End().Index
	if index != otherIndex {
		return index > otherIndex
	}
	if t.ID != other.ID {
		return t.ID > other.ID
	}
	return t.Newest().Name > other.Newest().Name
}

// ConcurrentOriginal returns a timeline that ran before t and went on beside it, or nil. Then t may be a copy
// that nobody has declared.
func (c *Catalog) ConcurrentOriginal(t *Timeline) *Timeline {
	for _, head := range c.Heads() {
		if head == t || !head.Related(t) || c.succeeds(head, t) {
			continue
		}
		if _, noted := t.tookOver(head); noted {
			return head
		}
		// The clocks count only if no record says that the head is the later one.
		if !c.cameAfter(head, t) && head.began().Before(t.began()) {
			return head
		}
	}
	return nil
}

// cameAfter says whether the notes of the leaders lead from a timeline back to another one, also over several restores.
func (c *Catalog) cameAfter(t, other *Timeline) bool {
	line := []*Timeline{t}
	for i := 0; i < len(line); i++ {
		for _, earlier := range c.Timelines {
			if _, noted := line[i].tookOver(earlier); noted && !slices.Contains(line, earlier) {
				line = append(line, earlier)
			}
		}
	}
	return slices.Contains(line[1:], other)
}

// whySeveral says why several timelines are heads.
func whySeveral(heads []*Timeline) string {
	last := heads[len(heads)-1]
	switch {
	case last.IsEmpty():
		return "the newest backup is empty, but an older backup contains data"
	case slices.ContainsFunc(heads, func(t *Timeline) bool { return !t.Related(last) }):
		return "the newest backup may belong to a different store than an older backup. " +
			"Keep only one cluster's backups in a backup location"
	}
	return "the history has forked, because two clusters have run side by side (split brain) or a cluster has lost writes. " +
		"To resolve this, stop the wrong cluster and remove its WAL archive with keelsonctl snapshot prune --drop-log"
}

func ambiguous(why string, timelines []*Timeline) error {
	return fmt.Errorf("%w: %s\nChoose one of these:%s", ErrAmbiguous, why, Describe(timelines))
}

// Describe returns a line for each of the last timelines, with the words that name it in a command.
func Describe(timelines []*Timeline) (lines string) {
	const few = 10
	for _, t := range timelines[max(len(timelines)-few, 0):] {
		from := t.Snapshots[0]
		to := t.End()
		how := "--timeline " + t.ID.String()
		if t.ID == 0 {
			how = "the snapshot " + t.Newest().Name
		}
		lines += fmt.Sprintf("\n  %s: %s, from rev:%d (%s) to rev:%d (%s, entry:%d)",
			how, t, from.Revision, ShowTime(from.Time), to.Revision, ShowTime(to.Time), to.Index)
		if t.Parent != nil && t.Parent.ID == 0 {
			lines += ", after the snapshot " + t.Parent.Newest().Name
		}
	}
	return lines
}

// String describes the cluster of a timeline for people.
func (t *Timeline) String() string {
	text := fmt.Sprintf("the cluster %s (members: %s", t.Cluster(), strings.Join(t.Members(), ", "))
	if cause := t.Cause(); cause != "" {
		text += "; " + string(cause)
	}
	return text + ")"
}

// checkNothingLater returns an error if files or snapshots that can't be used are later than a timeline.
func (c *Catalog) checkNothingLater(t *Timeline, id archive.ID) error {
	end := t.End()
	for _, f := range c.Orphans() {
		isLater := f.Time.After(end.Time) || f.Revision > end.Revision
		if id == 0 && isLater {
			return fmt.Errorf("%w: the timeline %s has WAL entries up to %s, but no snapshot to start the restore from",
				ErrNotCovered, f.After.Timeline, ShowTime(f.Time))
		}
	}
	for i, s := range c.Unread {
		// Without a WAL archive, the timeline ends with its newest snapshot, and names order those of one second.
		laterByName := len(t.Files) == 0 && t.isOlderThan(s.Name)
		if s.Time.After(end.Time) || laterByName {
			return fmt.Errorf("%w: the snapshot %s is newer than every readable backup, but cannot be used (%w)",
				ErrNotCovered, s.Name, c.Unusable[i])
		}
	}
	for _, m := range c.onlyManifest {
		isLater := m.Revision > end.Revision && t.isOlderThan(m.Name)
		if id == 0 && isLater {
			return fmt.Errorf("%w: the snapshot %s has writes up to rev:%d, but its data is missing", ErrNotCovered, m.Name, m.Revision)
		}
	}
	return nil
}

// isOlderThan says whether a timeline's newest snapshot was taken before the one with a name.
func (t *Timeline) isOlderThan(name string) bool {
	return archive.CompareNames(t.Newest().Name, name) < 0
}

// LatestWarnings returns what a person should know who takes a timeline for the latest.
func (c *Catalog) LatestWarnings(t *Timeline) (texts []string) {
	for _, err := range c.Unusable {
		texts = append(texts, "skipping a snapshot: "+err.Error())
	}
	for _, name := range c.onlyData {
		if t.isOlderThan(name) {
			texts = append(texts, name+" is newer than the latest snapshot, but has no manifest")
		}
	}
	for _, m := range c.onlyManifest {
		if t.isOlderThan(m.Name) {
			texts = append(texts, m.Name+" is newer than the latest snapshot, but its data is missing")
		}
	}
	for _, other := range c.Timelines {
		endsLater := other != t && other.End().Time.After(t.End().Time)
		if endsLater && !c.succeeds(t, other) && !slices.Contains(c.Heads(), other) {
			texts = append(texts, fmt.Sprintf("skipping the newer backups of %s", other))
		}
	}
	return texts
}
