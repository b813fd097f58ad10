// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package revert has the commands that undo a mistake: undelete and revert. It reads, writes and reports. What is
// written, and what is left out, is decided in package undo.
//
// Both commands read the past from the store, and write only through kube-apiserver. A write to the store would skip
// admission, and the garbage collector remembers that an owner's UID is gone. Both take the same steps (command.go):
//
//  1. Read. input.go holds the versions of objects. past.go reads those that the plan needs (with query.go and
//     links.go), and fallback.go adds what only backups have. present.go adds related objects of the present (with
//     pending.go). crowded.go ends the command if it needs a resource that has lost its versions before the others.
//     confined.go keeps the reads of a namespace's owner inside that namespace.
//  2. Plan, by a pure function.
//  3. Stop at known trouble. stop.go waits for pending deletions, and says what to do (with answers.go). check.go
//     asks kube-apiserver for a dry run of each step.
//  4. Write, in stages (stages.go): create.go with volumes.go, addresses.go, status.go and rollouts.go, and
//     patch.go. After a failure, no later stage changes or deletes anything. Without --apply, print.go prints
//     manifests, and revert.go differences.
//  5. Read back (readback.go), and report (report.go). together.go and elsewhere.go then name what else the mistake may
//     have deleted. repeat.go has the flags that a printed command keeps.
//
// What always holds, and what the oracle in test/e2e checks:
//   - What was declared is as it was, or the report names it and the exit code is 1.
//   - No reference to an absent owner is written: the garbage collector would delete the object.
//   - A command can be repeated. An object that still has the field manager of undelete was not finished, and is.
package revert
