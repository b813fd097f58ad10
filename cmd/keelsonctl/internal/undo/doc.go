// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package undo has the commands that undo a mistake: undelete and revert.
//
// Both read the past from the store, and write only through kube-apiserver. A write to the store would skip admission,
// and the garbage collector remembers that an owner's UID is gone. Both read everything before they write anything.
//
// Only what was declared is put back. Package nature says what an object is, and scope.go what follows from that for
// objects and their fields.
//
// undelete has five steps:
//
//   - pool.go collects the versions of objects, and fallback.go adds those that only backups have.
//   - search.go finds the deleted objects, what was deleted with them, and their versions from before the deletion
//     began. together.go names what else the same mistake may have deleted, and terminating.go waits for a
//     deletion that has not ended.
//   - judge.go leaves out what should not come back, and puts the rest into order. guard.go holds back each step that
//     could delete a disk (disks.go).
//   - print.go prints manifests, or create.go creates the objects, with their volumes (volumes.go), addresses
//     (addresses.go) and unfinished rollouts (rollouts.go).
//   - readback.go compares the cluster with what was wanted.
//
// revert collects versions in the same way (collect.go). reversal.go finds the fields to put back, for --by with
// manager.go, and patch.go sends them. Deleted objects go through the steps of undelete (deleted.go).
//
// What always holds, and what the oracle in test/e2e checks:
//   - What was declared is as it was, or the report names it and the exit code is 1.
//   - No record of the world changes, and no disk is deleted, unless the user names it.
//   - Nothing that exists is deleted, except by --prune. No claim is deleted to change it.
//   - No reference to an absent owner is written: the garbage collector would delete the object.
//   - A command can be repeated. An object that still has the field manager of undelete was not finished, and is.
package undo
