// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"slices"
	"strings"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/undo"
	"keelson.io/keelson/undo/nature"
)

// traits are what all writes under one name say about its object. The writes share them.
type traits struct {
	nature   nature.Nature // the newest readable version decides
	finished bool          // the object has run, as a Job, and would run again
	routine  bool          // it is written all the time, and would hide the others
	// The revisions of the last such writes, or 0.
	lastChange, lastCreation, lastDeletion int64

	isRead bool // nature is that of a version, and not of the resource
}

func newTraits(resource string) *traits {
	plural, group, _ := strings.Cut(resource, ".")
	t := &traits{nature: nature.OfResource(group, plural), routine: history.IsEventOrLease(group, plural)}
	if t.nature == nature.Custom {
		t.nature = nature.Unproven
	}
	return t
}

// note adds the next write of the object.
func (t *traits) note(w *write) {
	// A deletion ends each Pod and each Job, so the versions that it writes count only if there is no other.
	if w.Nature != nature.Custom && (!w.WasTerminating || !t.isRead) {
		t.nature = w.Nature
		t.finished = w.Finished
		t.isRead = true
	}
	if w.isChange() {
		t.lastChange = w.Revision
	}
	switch w.Operation {
	case "create":
		t.lastCreation = w.Revision
	case "delete":
		t.lastDeletion = w.Revision
	}
}

// isChange says whether an undo may have something to put back after a write.
func (w *write) isChange() bool {
	switch {
	case w.WasTerminating: // the first step of the deletion was the change
		return false
	case w.removes():
		return true
	case w.ByController:
		return w.routine
	case w.Operation == "create", w.resource == secrets: // the values of a Secret may be masked
		return true
	}
	isCompared := w.HasBefore && w.Nature != nature.Custom
	return !isCompared || !slices.Contains([]string{"", "status"}, w.Summary)
}

// isGone says whether the object of a write was deleted by that write, or later.
func (w *write) isGone() bool { return w.lastDeletion >= w.Revision }

// isRecreated says whether another object has the name now.
func (w *write) isRecreated() bool { return w.lastCreation > max(w.Revision, w.lastDeletion) }

// isReplaced says whether a controller has deleted or replaced the object of a write. If such an object came back, its
// controller would have one too many.
func (w *write) isReplaced() bool {
	isInterchangeable := slices.Contains([]string{undo.Pods, "endpoints", "endpointslices.discovery.k8s.io"}, w.resource)
	return isInterchangeable && w.nature == nature.Derived && (w.removes() || w.isGone())
}

// mayRevoke says whether a write may have taken access away on purpose. The planner gives such access back only if a
// command names the object or its type.
func (w *write) mayRevoke() bool {
	wentWithOthers := w.withNamespace || w.nature == nature.Derived
	return w.GrantsAccess && w.Operation != "create" && w.isChange() && !wentWithOthers
}

// onlyBy says whether all managers that may have written pass a test.
func onlyBy(e *history.Edit, passes func(manager string) bool) bool {
	return !slices.ContainsFunc(e.Managers(), func(manager string) bool { return !passes(manager) })
}
