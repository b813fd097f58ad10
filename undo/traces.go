// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package undo

import (
	"fmt"
	"strings"
)

// The field managers of an undo have its name after a colon, so that its writes are one incident however long it takes.

// Announcer is the field manager that an undo leaves on an object just before it deletes that object, or only
// removes fields from it. Kubernetes records no manager for such a write.
const Announcer = "keelsonctl-remove"

// UndoAnnotation is on an object with nothing but a name while an undo creates it. Kubernetes would record no manager.
const UndoAnnotation = "keelson.io/undo"

// UndoName returns the name of the undo of some incidents that begins at a revision.
func UndoName(ids []int64, revision int64) string {
	name := fmt.Sprint(ids[0])
	if len(ids) > 1 {
		name += fmt.Sprintf("+%d", len(ids)-1)
	}
	return fmt.Sprintf("%s@%d", name, revision)
}

// ManagerOfUndo returns a field manager of keelsonctl, with the name of an undo if there is one.
func ManagerOfUndo(manager, name string) string { return strings.TrimSuffix(manager+":"+name, ":") }

// undoOf returns the name of the undo that has a field manager, or "".
func undoOf(manager string) string {
	if !strings.HasPrefix(manager, "keelsonctl-") {
		return ""
	}
	_, name, _ := strings.Cut(manager, ":")
	return name
}
