// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package apply carries out the plan of an undo. It writes only through kube-apiserver. A write to the store would skip
// admission, and the garbage collector remembers that an owner's UID is gone.
//
//  1. check.go asks kube-apiserver for a dry run of each step. cures.go says which refusals an earlier step may end,
//     and confined.go finds the steps that need an administrator.
//  2. stages.go writes the steps in their order, with create.go, patch.go and swap.go. After a failure, no later stage
//     changes or deletes anything. What only some objects need is in volumes.go, addresses.go, status.go, rollouts.go,
//     owners.go, pods.go and deployers.go.
//  3. readback.go compares each written object with the plan.
//
// The undo of an incident may first pause deployers (pause.go), and make room for old disks (diskswap.go). announce.go
// leaves the traces by which all of its writes count as one incident.
//
// What always holds, and what the oracle in test/e2e/undo checks:
//   - No reference to an absent owner is written, because the garbage collector would delete the object.
//   - A command can be repeated. It finishes each object that still has the field manager of undelete.
package apply
