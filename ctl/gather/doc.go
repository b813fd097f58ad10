// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package gather reads what the planner of an undo needs: the past from the history and from backups, and the present
// of the objects that a plan may affect. It decides nothing, and writes nothing.
//
// Input.Gather (gather.go) takes these steps:
//
//  1. filters.go turns the flags into a scope.
//  2. past.go reads the versions that the arguments cover, and then those that undo.PastNeeds asks for (with query.go,
//     links.go and needs.go). input.go holds the versions, and fallback.go adds what only backups have.
//  3. crowded.go ends the command if it needs a resource that has lost its versions before the others.
//  4. present.go adds what undo.PresentNeeds asks for (with finder.go, pending.go and closed.go).
//
// For the undo of incidents, chosen.go first turns the IDs into the scope and the period. It shares the search for
// incidents (search.go and context.go) with their list (list.go).
//
// confined.go keeps the reads of a namespace's owner inside that namespace. After the plan, hints.go and
// elsewhere.go name what else the mistake may have deleted.
package gather
