// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// This file has the commands of one row. The user has chosen its write, so they name any object.

const noCommand = "There is no command for this write"

// forChange returns the commands that undo one write.
func (b commandBuilder) forChange(all *writes, w *write) []command {
	switch {
	case all.isTooOld(w):
		return []command{notice(noCommand, "The history only begins at revision %d. %s", all.begins(w.resource), needsBackups)}
	case w.isReplaced():
		replaced := notice(noCommand, "A controller creates and deletes such objects, and would remove this one again. "+
			"Undo the change or the deletion of its owner instead.")
		return append([]command{replaced}, b.forNamespaceOf(all, w)...)
	case w.removes():
		return append(b.forDeletion(all, w), b.forNamespaceOf(all, w)...)
	case w.ByController && !w.routine:
		return []command{notice(noCommand, "It is the routine work of a controller, which an undo leaves alone. Undo the change that caused it instead.")}
	case !w.isChange():
		return []command{notice(noCommand, "It has changed no field that an undo reverts.")}
	case w.Operation == "create":
		return b.forCreation(all, w)
	}
	return b.forUpdate(all, w)
}

func (b commandBuilder) forCreation(all *writes, w *write) []command {
	if w.isGone() {
		return []command{notice(noCommand, "The object that it created has already been deleted.")}
	}
	d := draft{title: "Delete this object", verb: revert, scope: scopeOf(w), options: before("--to", w)}
	if w.lastChange == w.Revision {
		d.options = append(d.options, until(w.Revision)...)
	} else {
		d.warn("The object has changed since this write.")
	}
	if w.nature == nature.Declared && (incident{}).mayName(revert, w) {
		d.options = append(d.options, "--prune")
	} else {
		d.title = "Prepare the deletion of this object"
		d.warn("Deleting it may delete data or other objects, so add --prune only if you are sure.")
	}
	return b.build(d)
}

// forUpdate returns a command that undoes only a write, if there is one, and one that also undoes the later writes, if
// there are any.
func (b commandBuilder) forUpdate(all *writes, w *write) []command {
	d := draft{title: "Undo this write", verb: revert, scope: scopeOf(w)}
	d.secrets = incident{since: all.from(w)}.secretsOf(revert, d.scope)
	later := slices.DeleteFunc(all.of(w), func(o *write) bool { return o.Revision <= w.Revision || !o.isChange() })
	if len(later) == 0 {
		// With --until, the command can't overwrite a change that the page has not loaded.
		d.options = slices.Concat(before("--to", w), until(w.Revision))
		return b.build(d)
	}
	var commands []command
	if isSeparable(w, later) {
		d.options = slices.Concat(option("--by", w.Manager), before("--since", w), until(w.Revision))
		d.hint = "It keeps the later changes, which are in other fields."
		commands = b.build(d)
	}
	d.title = "Undo this write and all later changes of the object"
	d.options = before("--to", w)
	d.warn("It also undoes all later writes, up to the present: %s.", revisionsOf(later))
	d.warnOfRun(w)
	d.excludeCrowded(all, w.Revision-1, w.isGone())
	return append(commands, b.build(d)...)
}

// isSeparable says whether "revert --by" can undo a write, and keep the later ones.
func isSeparable(w *write, later []*write) bool {
	named, unnamed := w.NamedManagers()
	if len(named) != 1 || unnamed || w.resource == secrets || w.isGone() {
		return false
	}
	return !slices.ContainsFunc(later, func(o *write) bool { return o.removes() || mayOverlap(w, o) })
}

// mayOverlap says whether two updates may have changed the same field. A list counts as one, because it may have no
// merge keys.
func mayOverlap(a, b *write) bool {
	if strings.HasSuffix(a.Summary, " more") || strings.HasSuffix(b.Summary, " more") { // not all fields are known
		return true
	}
	for pathA := range strings.SplitSeq(a.Summary, ", ") {
		for pathB := range strings.SplitSeq(b.Summary, ", ") {
			fieldA, _, _ := strings.Cut(pathA, "[")
			fieldB, _, _ := strings.Cut(pathB, "[")
			if strings.HasPrefix(fieldA, fieldB) || strings.HasPrefix(fieldB, fieldA) {
				return true
			}
		}
	}
	return false
}

func revisionsOf(some []*write) string {
	var revisions []string
	for _, w := range some {
		revisions = append(revisions, fmt.Sprint("rev:", w.Revision))
	}
	return undo.Few(revisions)
}

// forDeletion returns the command that undoes the deletion of which a write is a step.
func (b commandBuilder) forDeletion(all *writes, w *write) []command {
	d := draft{title: "Bring this object back", verb: undelete, scope: scopeOf(w)}
	if w.resource == namespaces {
		d.title = "Bring the namespace " + visible(w.name) + " back, with its objects"
	}
	first, isWhole := all.startOfDeletion(w)
	point := first.Revision - 1
	since := all.from(first)
	switch {
	case w.isRecreated() && b.snapshot == "": // undelete never changes an object
		d.verb = revert
		d.options = before("--to", first)
		d.warn("The object has been recreated since, so the command overwrites the new one.")
	case isWhole, w.lastCreation > w.Revision:
		d.options = before("--since", first)
	default: // the last deletion is this one, and the command finds its beginning
		point = 0
		since = all.all
	}
	if !w.isGone() {
		d.warn("The deletion has not finished. The command waits for it, and says what blocks it.")
	}
	d.warnOfRun(w)
	d.excludeCrowded(all, point, true)
	d.secrets = incident{since: since}.secretsOf(undelete, d.scope)
	return b.build(d)
}

// startOfDeletion returns the first known step of the deletion of which a write is a step, and whether the deletion
// began with it. The objects of a namespace or a CRD go after that first step, and before the last.
func (w *writes) startOfDeletion(step *write) (first *write, isWhole bool) {
	first = step
	for _, earlier := range slices.Backward(w.of(step)) {
		if earlier.Revision >= step.Revision {
			continue
		}
		if !earlier.Terminating || w.isTooOld(earlier) {
			break
		}
		first = earlier
	}
	// kube-apiserver always marks these first.
	lacksMark := first.deletes() && (first.resource == namespaces || first.resource == crds)
	return first, !first.WasTerminating && !lacksMark
}

// forNamespaceOf returns the command for the namespace with which the object of a write was deleted, if it was.
func (b commandBuilder) forNamespaceOf(all *writes, w *write) []command {
	since := all.from(w)
	k := slices.IndexFunc(since, func(o write) bool { return o.deletes() && o.resource == namespaces && o.name == w.Namespace })
	if !w.removes() || k < 0 {
		return nil
	}
	if first, isWhole := all.startOfDeletion(&since[k]); isWhole && first.Revision > w.Revision {
		return nil
	}
	return b.forDeletion(all, &since[k])
}

// warnOfRun warns if a command brings back an object that has run.
func (d *draft) warnOfRun(w *write) {
	if w.finished && w.isGone() {
		d.warn("The object has finished, and will run again.")
	}
}
