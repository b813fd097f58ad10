// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package undo plans how a mistake is undone. The commands undo, undelete, revert and ui share it.
//
// Make is a pure function from the objects then, the objects now and a scope to a plan. It reads no store, asks no
// cluster and has no clock. undelete is a plan that only creates. The caller reads what PastNeeds and PresentNeeds ask
// for (needs.go), and carries the steps out.
//
// FindIncidents is a pure function, too. It groups writes into incidents (incidents.go and neighbours.go), by a few
// facts of each write (write.go, progress.go and traces.go). incident.go and summary.go describe an incident. The plan
// for the chosen incidents is a revert in which each object has its own period (chosen.go, later.go and kept.go). Only
// that plan pauses a deployer (pause.go and resume.go), or swaps old disks back in (diskswap.go).
//
// One graph says what belongs together (graph.go, with templates.go and deployers.go). It decides what comes back with
// an object (along.go) and in which order (links.go), and shows the deployment tools of a namespace (tools.go).
//
// One verdict decides whether the undo has succeeded (verdict.go, and closed.go for Secrets whose past is closed). The
// caller asks Plan.Judge for it, before or after the steps are carried out.
//
// Two files say why an object is not written:
//
//   - scope.go: which objects a command looks at. The others are not in the plan.
//   - skip.go: which of these are left out, and the reason that the report gives.
//
// The other files say what is written:
//
//   - objects.go has the versions of objects, and deletion.go finds what was deleted with what.
//   - create.go chooses the version that comes back. order.go gives creations and reverts one order (with rollouts.go).
//   - change.go finds the fields to put back, for one field manager with manager.go. authored.go says which fields may
//     go back, and convert.go deals with a new storage version. autoscalers.go and idle.go say whose
//     replicas stay.
//   - rivals.go finds the prunes that hold what another step needs. admission.go says which webhook sees a step.
//   - disks.go holds back each step that could delete a disk, and pending.go finds deletions that have not ended
//     (with controllers.go).
//   - unread.go stops a plan that lacks content which a further flag would give.
//   - confined.go stops a plan that needs more than the history service shows to its user.
//   - access.go (with rules.go) and status.go stop a plan until the user has answered a question.
//   - statefulsets.go, helm.go and certmanager.go have the commands for where these programs work against an undo.
//   - references.go finds the owner references inside templates.
//   - differences.go warns of what a successful step does not restore, such as a status or a cluster IP.
//     gitops.go finds the fields that Flux or Argo CD will write again.
//   - commands.go builds each command that is printed.
//   - compare.go compares a written object with the wanted one.
//
// What always holds, and what the oracle in test/e2e/undo checks:
//   - What was declared is as it was, or the plan names it as unmet.
//   - Each workload has the disks, Secrets and ConfigMaps that it had, or the plan names those as unmet.
//   - No record of the world changes, and no disk is deleted, unless the user names it.
//   - Nothing that exists is deleted, except by a prune. Only a swap deletes a PVC to change it, and retains its PV.
//   - Two objects that have followed each other under one name are never mixed.
//   - A printed command keeps the source, the cluster and the exclusions. A wider one only shows its plan.
//   - A new Pod finds the Secrets and ConfigMaps that it reads as they should be.
//   - Known trouble stops the plan before its first write: see Plan.Stops.
package undo
