// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package undo has the commands that undo a mistake: undelete and revert.
//
// Both read the past from the store, and write only through kube-apiserver. A write to the store would skip admission,
// and the garbage collector remembers that an owner's UID is gone. Both read everything before they write anything.
//
// undelete has four steps:
//
//   - pool.go collects the versions of objects, and fallback.go adds those that only backups have.
//   - search.go finds the deleted objects, what was deleted with them, and their versions from before the deletion
//     began.
//   - judge.go leaves out what should not come back, and puts the rest into order.
//   - print.go prints manifests, or create.go creates the objects; volumes.go gives claims their volumes.
//
// revert collects versions in the same way. reversal.go finds the fields to put back, and patch.go sends them. Deleted
// objects go through the steps of undelete.
//
// What always holds:
//   - Nothing that exists is deleted, except by --prune. No claim is deleted to change it.
//   - No reference to an absent owner is written: the garbage collector would delete the object.
//   - A command can be repeated. An object that still has the field manager of undelete was not finished, and is.
//   - Every object that was found is in the report, and a failure gives the exit code 1.
//
// Allowed imports: the shared packages of keelsonctl, and no other package of commands.
package undo
