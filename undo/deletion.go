// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"cmp"
	"math"
	"slices"

	"k8s.io/apimachinery/pkg/types"
)

// deletion is the end of one object. A key has several if objects have followed each other under its name.
type deletion struct {
	*KeyHistory
	// own are the versions of this object, and not of another one with its name.
	own []*Version
	// end is the removal from the store. It is nil while the deletion is pending.
	end *Version
	// causes are the deletions of its namespace, its CRD and its owners during which it has gone. effects is the
	// reverse.
	causes, effects []*deletion
	// began is the revision at which its own deletion began, or that of a cause. A cause may have changed the object: a
	// Job fails when its Pods go.
	began int64
	// deployer is set if the plan has selected the object for the sake of its deployer.
	deployer *deletion
}

// deletions are all that some key histories have.
type deletions struct {
	byHistory map[*KeyHistory][]*deletion // from the oldest
	byUID     map[types.UID]*deletion
	// byName has those of namespaces, CRDs and PVs, and contents the objects in a namespace or a CRD.
	byName   map[string][]*deletion
	contents map[string][]*KeyHistory
	// byMark has those of the objects that name a deployer.
	byMark map[ID][]*deletion
}

// findDeletions finds the deletions in histories that are sorted by key, and what was deleted with what.
func findDeletions(histories []*KeyHistory) *deletions {
	all := &deletions{
		byHistory: map[*KeyHistory][]*deletion{}, byUID: map[types.UID]*deletion{}, byName: map[string][]*deletion{}, contents: map[string][]*KeyHistory{},
		byMark: map[ID][]*deletion{},
	}
	var list []*deletion
	for _, h := range histories {
		for _, d := range h.deletions() {
			list = append(list, d)
			all.add(d)
		}
	}
	for _, d := range list {
		all.link(d)
	}
	for _, d := range list {
		d.setBegan()
	}
	return all
}

func (h *KeyHistory) deletions() (all []*deletion) {
	first := 0
	for i, v := range h.Versions {
		switch {
		case v.Deleted:
			all = append(all, &deletion{KeyHistory: h, own: h.Versions[first:i], end: v})
			first = i + 1
		case i > first && v.Created > h.Versions[i-1].Revision: // the deletion lies between two backups
			end := &Version{Revision: v.Created - 1, Deleted: true, Assumed: true}
			all = append(all, &deletion{KeyHistory: h, own: h.Versions[first:i], end: end})
			first = i
		}
	}
	if h.IsPending() {
		all = append(all, &deletion{KeyHistory: h, own: h.Versions[first:]})
	}
	return all
}

func (all *deletions) add(d *deletion) {
	all.byHistory[d.KeyHistory] = append(all.byHistory[d.KeyHistory], d)
	if d.Is(Namespaces, CRDs, PVs) {
		all.byName[d.Name()] = append(all.byName[d.Name()], d)
	}
	for _, v := range d.own {
		if v.uid != "" {
			all.byUID[v.uid] = d
		}
	}
	for _, deployer := range d.before(math.MaxInt64).known.Deployers() {
		all.byMark[deployer] = append(all.byMark[deployer], d)
	}
}

// link finds the causes of a deletion.
func (all *deletions) link(d *deletion) {
	add := func(cause *deletion) {
		if cause != d && !slices.Contains(d.causes, cause) {
			d.causes = append(d.causes, cause)
			cause.effects = append(cause.effects, d)
		}
	}
	for _, name := range d.containers() {
		if len(all.byName[name]) > 0 && d == all.byHistory[d.KeyHistory][0] {
			all.contents[name] = append(all.contents[name], d.KeyHistory)
		}
		for _, container := range all.byName[name] {
			if container.hasEmptied(d) {
				add(container)
			}
		}
	}
	for _, v := range d.own {
		for _, uid := range v.owners {
			if owner := all.byUID[uid]; owner != nil && d.endsAfter(owner.earliestStart()-1) {
				add(owner)
			}
		}
	}
}

// setBegan sets began. Owners can form a cycle.
func (d *deletion) setBegan() {
	if d.began != 0 {
		return
	}
	d.began = d.start().Revision
	for _, cause := range d.causes {
		cause.setBegan()
		if len(d.own) > 0 && d.own[0].Revision < cause.began {
			d.began = min(d.began, cause.began)
		}
	}
}

// hasEmptied says whether an object has gone during the deletion of this namespace or CRD.
func (d *deletion) hasEmptied(content *deletion) bool {
	ofSuccessor := d.isReplaced() && len(content.own) > 0 && content.own[0].Revision >= d.end.Revision
	return content.endsAfter(d.emptiedAfter()) && !ofSuccessor
}

// emptiedAfter returns the revision after which the objects of a namespace or a CRD were deleted with it, or 0 if that
// may have been at any time. kube-apiserver marks both first, so what was deleted before the mark stays deleted.
func (d *deletion) emptiedAfter() int64 {
	if mark := d.mark(); mark != nil {
		return max(mark.Revision-1, 1)
	}
	if len(d.own) == 0 { // the history began during the deletion
		return 1
	}
	switch backup := d.own[0].Backup; {
	case backup == nil && d.end.Assumed: // all objects of a snapshot end together
		return d.end.Revision - 1
	case backup == nil:
		return 0
	case d.end.Assumed:
		return backup.Last
	default:
		return backup.First
	}
}

// mark returns the version with which the deletion began, or nil if none is known.
func (d *deletion) mark() (mark *Version) {
	for _, v := range slices.Backward(d.own) {
		if v.marked {
			mark = v
		} else if !v.Withheld {
			break
		}
	}
	return mark
}

// start returns the first write of the deletion.
func (d *deletion) start() *Version { return cmp.Or(d.mark(), d.end) }

// earliestStart returns the first revision at which the deletion may have begun. An assumed deletion has the last
// possible revision, but the history may know of dependents that were deleted before that.
func (d *deletion) earliestStart() int64 {
	start := d.start()
	if start.Assumed && len(d.own) > 0 {
		if backup := d.own[len(d.own)-1].Backup; backup != nil {
			return min(start.Revision, backup.Last+1)
		}
	}
	return start.Revision
}

func (d *deletion) endsAfter(revision int64) bool { return d.end == nil || d.end.Revision > revision }

// isReplaced says whether another object has taken the name, at least for a while.
func (d *deletion) isReplaced() bool { return d.end != nil && d.end != d.Last() }

// existsAgain says whether another object has the name now.
func (d *deletion) existsAgain() bool { return d.end != nil && !d.Last().Deleted }

func (d *deletion) isContainer() bool { return d.Is(Namespaces, CRDs) }

// wentWith says whether a cause came first. Otherwise somebody had deleted the object itself.
func (d *deletion) wentWith(cause *deletion) bool {
	return min(cause.began, cause.earliestStart()) <= d.start().Revision
}

// isCascaded says whether the object went with a cause.
func (d *deletion) isCascaded() bool { return slices.ContainsFunc(d.causes, d.wentWith) }

// hasCause says whether a cause passes a test, or a cause of a cause.
func (d *deletion) hasCause(passes func(*deletion) bool) bool {
	all := slices.Clone(d.causes)
	for i := 0; i < len(all); i++ {
		if passes(all[i]) {
			return true
		}
		for _, cause := range all[i].causes {
			if !slices.Contains(all, cause) {
				all = append(all, cause)
			}
		}
	}
	return false
}

// choice is a version that is wanted, and the nearest one whose content is known. Both may be nil.
type choice struct{ wanted, known *Version }

func (c choice) isExact() bool { return c.known != nil && c.known == c.wanted }

// before chooses the last version before a revision. If all are later, the first ones count.
func (d *deletion) before(revision int64) (c choice) {
	for _, v := range d.own {
		isBefore := v.Revision < revision
		if isBefore || c.wanted == nil {
			c.wanted = v
		}
		isNearest := isBefore || c.known == nil
		if isNearest && !v.Withheld {
			c.known = v
		}
	}
	return c
}

// lastChoice chooses the version from before the deletion began.
func (d *deletion) lastChoice() choice { return d.before(d.began) }

// createdAt returns a revision before which the versions of the key are those of other objects.
func (d *deletion) createdAt() int64 {
	if len(d.own) > 0 {
		return d.own[0].Created
	}
	return 0
}
