// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"slices"
	"sort"

	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// This file has the commands of a period, or of a manager. Each change that the list shows is either covered by one of
// them, or named in a notice.

// forPeriod returns the commands that undo the listed changes, which are in the order of their revisions.
func (b commandBuilder) forPeriod(all *writes, c *choice, listed []*write) []command {
	commands := []command{}
	if c.period == (span{}) && !c.hasManager() {
		return commands
	}
	tooOld, listed := split(listed, all.isTooOld)
	wanted, unwanted := split(listed, c.wants)
	if len(wanted) > 0 {
		for _, part := range newIncident(all, c, listed, wanted).parts(c) {
			for _, d := range part.drafts(c) {
				if c.hidesSomeOf(wanted) && !d.scope.namesObjects() {
					d.warn("It also undoes changes that your filters hide.")
				}
				commands = append(commands, b.build(d)...)
			}
		}
	}
	if names := namesOf(withoutObjectsOf(wanted, unwanted), (*write).isShownChange); names != "" {
		commands = append(commands, notice("Not undone: "+names, "These objects record live state, belong to a controller or a program, "+
			"have finished, or may have another writer. Select such a change to see its own command."))
	}
	if names := namesOf(tooOld, c.wants); names != "" {
		commands = append(commands, notice("Too old to undo: "+names, "The history begins after these writes. %s", needsBackups))
	}
	return commands
}

func newIncident(all *writes, c *choice, listed, wanted []*write) incident {
	i := incident{all: all, listed: listed, wanted: wanted, since: all.from(listed[0]), filtered: c.resource != ""}
	if period := all.within(c); c.period != (span{}) {
		i.until = period[len(period)-1].Revision
		i.since = i.since[:sort.Search(len(i.since), func(k int) bool { return i.since[k].Revision > i.until })]
	}
	return i
}

// parts splits off the changes that need a command of their own. A crowded resource can't go back as far as the others,
// and nobody should give access back in passing.
func (i incident) parts(c *choice) []incident {
	var parts []incident
	for _, resource := range i.all.crowdedAt(i.listed[0].Revision - 1) {
		var crowded []*write
		if crowded, i.wanted = split(i.wanted, func(w *write) bool { return w.resource == resource }); len(crowded) > 0 {
			part := newIncident(i.all, c, crowded, crowded)
			part.isPart = true
			parts = append(parts, part)
		}
	}
	if revoked, _ := split(i.wanted, (*write).mayRevoke); len(revoked) > 0 {
		part := i
		part.wanted = revoked
		part.isPart = true
		parts = append(parts, part)
		i.wanted = withoutObjectsOf(revoked, i.wanted)
	}
	if len(i.wanted) == 0 {
		return parts
	}
	return append([]incident{i}, parts...)
}

// drafts returns the commands for an incident. If objects have changed again, the user chooses between a command that
// leaves them alone, and one that overwrites them.
func (i incident) drafts(c *choice) []draft {
	if c.hasManager() {
		d := i.draft(revert, append(option("--by", c.manager), i.period("--since")...))
		d.title = fmt.Sprintf("Undo what %s wrote to %s from revision %d on", visible(c.manager), d.scope, i.listed[0].Revision)
		d.hint = "It keeps the edits of other managers."
		d.secrets = nil
		return []draft{d}
	}
	again, _ := split(i.withoutCreated(i.wanted), i.hasChangedAgain)
	untouched := i
	untouched.wanted = withoutObjectsOf(again, i.wanted)
	drafts := untouched.narrowestDrafts()
	for k := range drafts {
		untouched.excludeConflicts(&drafts[k], again)
	}
	if len(again) > 0 {
		d := i.revertDraft()
		d.title += ", and undo the later changes too"
		d.options = append(d.options, "--force")
		d.warn("It overwrites what was written after the period to %s.", namesOf(again, nil))
		drafts = append(drafts, d)
	}
	return drafts
}

// narrowestDrafts returns the narrowest command that covers an incident, and one for its deletions if they are only a
// part.
func (i incident) narrowestDrafts() []draft {
	deleted := i
	deleted.wanted, _ = split(i.wanted, func(w *write) bool { return w.removes() && !w.isRecreated() })
	hasOnlyDeletions := len(deleted.wanted) == len(i.wanted)
	deleted.wanted = i.withoutCreated(deleted.wanted)
	switch {
	case len(i.wanted) == 0:
		return nil
	case len(deleted.wanted) == 0:
		return []draft{i.revertDraft()}
	case hasOnlyDeletions:
		return []draft{deleted.undeleteDraft()}
	}
	whole := i.revertDraft()
	part := deleted.undeleteDraft()
	part.title = "Only the deletions: " + part.title
	if whole.scope.isEverything() { // people take the first command
		return []draft{part, whole}
	}
	return []draft{whole, part}
}

func (i incident) revertDraft() draft {
	d := i.draft(revert, i.period("--to"))
	d.title = fmt.Sprintf("Revert %s to before revision %d", d.scope, i.listed[0].Revision)
	if slices.ContainsFunc(i.wanted, func(w *write) bool { return w.Operation == "create" }) {
		d.warn("Add --prune to delete the objects that were created since then.")
	}
	return d
}

func (i incident) undeleteDraft() draft {
	d := i.draft(undelete, i.period("--since"))
	d.title = fmt.Sprintf("Bring %s back", d.scope)
	d.hint = "A namespace, a CRD or an owner is restored with its objects."
	return d
}

// draft returns a command with the narrowest scope, and without a title.
func (i incident) draft(verb string, options []string) draft {
	d := draft{verb: verb, scope: i.narrowest(verb), options: options}
	d.secrets = i.secretsOf(verb, d.scope)
	restores := slices.ContainsFunc(i.all.from(i.listed[0]), func(w write) bool { return w.removes() && d.scope.has(&w) })
	d.excludeCrowded(i.all, i.listed[0].Revision-1, restores)
	i.guardAccess(&d)
	return d
}

// guardAccess makes a command either say which access it gives back, or leave that access alone. Its types would
// otherwise give the user's consent in silence, and without types it would write nothing.
func (i incident) guardAccess(d *draft) {
	var revoked []*write
	for k := range i.since {
		w := &i.since[k]
		isUndone := d.verb == revert || w.removes()
		if w.mayRevoke() && isUndone && (d.scope.has(w) || d.scope.hasNamespaceOf(w)) {
			revoked = append(revoked, w)
		}
	}
	switch {
	case len(revoked) == 0:
	case slices.ContainsFunc(i.wanted, (*write).mayRevoke):
		d.warn("It may give back access that was revoked on purpose: %s.", namesOf(revoked, nil))
	default:
		d.warn("It leaves out changes of access: %s.", namesOf(revoked, nil))
		targets := targetsOf(revoked)
		if len(targets) > maxObjects {
			targets = typesOf(revoked)
		}
		d.scope.Exclude = append(d.scope.Exclude, sorted(targets)...)
	}
}

// period returns the flags for the beginning and the end of an incident.
func (i incident) period(flag string) []string {
	if i.until == 0 {
		return before(flag, i.listed[0])
	}
	return append(before(flag, i.listed[0]), until(i.until)...)
}

// hasChangedAgain says whether the object of a change has changed again after the period.
func (i incident) hasChangedAgain(w *write) bool { return w.isChange() && w.lastChange > i.until }

// excludeConflicts excludes the objects for which a command would report a conflict, and exit with 1. again has
// the changes that the incident already lacks for that reason.
func (i incident) excludeConflicts(d *draft, again []*write) {
	var conflicts []*write
	for k := range i.since {
		w := &i.since[k]
		isConflict := i.hasChangedAgain(w)
		if d.verb == undelete {
			isConflict = w.removes() && (isConflict || w.isRecreated())
		}
		if isConflict && d.scope.has(w) && !d.scope.excludes(w) && i.isUndone(d.scope, w) {
			conflicts = append(conflicts, w)
		}
	}
	conflicts = i.withoutCreated(conflicts)
	if names := namesOf(slices.Concat(again, conflicts), nil); names != "" {
		d.warn("It leaves out what has changed again: %s.", names)
	}
	targets := targetsOf(conflicts)
	// --exclude holds in all namespaces.
	hitsOthers := slices.ContainsFunc(i.wanted, func(w *write) bool { return targets[w.target()] })
	if hitsOthers || len(targets) > maxObjects {
		d.warn("It lists them as conflicts, and therefore exits with 1.")
		return
	}
	d.scope.Exclude = append(d.scope.Exclude, sorted(targets)...)
}

// isUndone says whether a command would undo a write that is in its scope.
func (i incident) isUndone(s scope, w *write) bool {
	isLeftAlone := w.nature == nature.Derived || w.finished || w.routine || new(choice).spares(w)
	return !isLeftAlone || (i.filtered && !s.IsWide())
}

// isShownChange says whether the list shows a write by default, and people may expect a command to undo it.
func (w *write) isShownChange() bool { return w.isChange() && !w.ByController }

// hidesSomeOf says whether a command that names no objects may undo more than the list shows.
func (c *choice) hidesSomeOf(wanted []*write) bool {
	pseudoManager := c.manager != "" && !c.hasManager()
	return c.search != "" || c.operation != "" || pseudoManager || slices.ContainsFunc(wanted, c.hides)
}

// split returns the writes that pass a test, and the others.
func split(some []*write, passes func(*write) bool) (passed, others []*write) {
	for _, w := range some {
		if passes(w) {
			passed = append(passed, w)
		} else {
			others = append(others, w)
		}
	}
	return passed, others
}

// withoutObjectsOf returns those of some writes whose objects are not among those of other writes.
func withoutObjectsOf(others, some []*write) []*write {
	objects := map[*traits]bool{}
	for _, w := range others {
		objects[w.traits] = true
	}
	_, rest := split(some, func(w *write) bool { return objects[w.traits] })
	return rest
}

// namesOf names the first few objects of the writes that pass a test, which may be nil.
func namesOf(some []*write, passes func(*write) bool) string {
	var names []string
	isNamed := map[*traits]bool{}
	for _, w := range some {
		if !isNamed[w.traits] && (passes == nil || passes(w)) {
			isNamed[w.traits] = true
			names = append(names, visible(w.Object))
		}
	}
	return undo.Few(names)
}
