// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package revert has the commands that undo a mistake: undo, undelete and revert. It has their flags, their
// questions and their report. All three take the same steps (command.go):
//
//  1. Package gather reads the objects.
//  2. Package undo makes the plan, by a pure function.
//  3. The command stops at known trouble. stop.go waits for pending deletions, and answers.go says what to run.
//     reach.go keeps undelete inside the context's namespace. repeat.go has the flags that a printed command keeps.
//  4. Package apply writes the plan, to the cluster that connect.go has checked. Without --apply, print.go prints
//     manifests, and preview.go prints differences.
//  5. The plan gives its verdict, and report.go says what has become of each object.
//
// undo first lists the incidents (list.go). Its questions are asked on a terminal (dialog.go and questions.go), and
// otherwise become printed commands (consents.go). After an answer, a pause or a wait, the command begins again, so
// that it only writes a plan that was made from the present.
package revert
