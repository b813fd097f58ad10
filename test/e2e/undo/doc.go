// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package undo has only tests. TestUndo is the oracle of undelete and revert, and TestMistakes judges the command undo.
//
// # TestUndo
//
// One real control plane runs on an aged store (plane_test.go). A seed installs a bundle (bundle_test.go) with a
// webhook (hook_test.go), files on its volumes, and an operator that runs throughout (operator_test.go). That renews
// keys by server-side apply, replaces a missing one, and has a finalizer that deletes what it manages. Often, an
// earlier namespace had the same names. The seed draws an incident (incidents_test.go), and unrelated
// activities happen before and after it (activities_test.go). Then keelsonctl runs (command_test.go): often a narrow
// command, and always a wide one. Each runs twice.
//
// A person stands between them (person_test.go). They remove a finalizer as the command advises, make a hasty repair,
// agree to give access back, and give --partial after a stop. In some rounds, they have no backups. Each printed
// command is tried in a new shell, and its plan must have the objects that its sentence names (advice_test.go).
//
// The test knows what it has declared and what the world has done, and asks no code of the undo. It compares dumps that
// are taken when the controllers are in a steady state (dump_test.go), by six rules (rules_test.go):
//
//  1. What was declared is as before, or the report names it and the exit code is 1. That way out is open only for the
//     obstacle that the seed has put there. An operator's objects come back with their namespace, CRD or owner.
//  2. All else is untouched: records of the world, Jobs that have ended, the autoscaler's replicas, the Pods of a
//     workload that is not changed, and the objects of others. No file on a volume is gone, except by the incident.
//  3. A second run changes nothing. Neither does a command that stops before its first write.
//  4. What worked before the undo works after it (works_test.go). No access is back without consent.
//  5. When a new Pod is created, the Secrets and ConfigMaps that it reads are right already (moments_test.go).
//  6. A workload in the command's scope has each disk, Secret and ConfigMap that it had and requires, or the report
//     names that object and the exit code is 1 (verdict_test.go).
//
// Every second round from the fifth on hits only a part of each application (application_test.go): a StatefulSet with
// retained disks, an operator that makes its PVC and password anew, or a deployer with a finalizer (deployer_test.go).
// These are undone by name first. Their previews and dry runs must have the exit codes of the real runs.
//
// Kubernetes takes ten seconds to delete a namespace. So eight seeds run side by side, as a round (oracle_test.go).
// They share the wide command, the compaction before it, and whether the member has secrets=0. All follow
// from a seed's number.
//
// In the seeds from 100001 on, one to three noisy resources overflow a small history before the undo (noise_test.go).
// Each round has other such resources. A command must then pass the six rules, or else write nothing and name what it
// lacks. In that case, it must pass them with --exclude or with the backups.
//
// The seeds from 200001 on are not noisy, but their namespace has an owner, who runs the commands through "keelsonctl
// serve --delegate" (owner_test.go). The owner has the roles admin and keelson-past there. Most owners may also read
// old Secrets, and half of them may use the custom resources. The six rules then apply to what the owner may read, and
// all else must stay untouched. The test works out from its dumps whether a command needs more than the owner has, such
// as a retained PV or a hidden dependent (lacks_test.go). If so, the command must write nothing and name what it lacks,
// and must then pass the rules with --exclude, or when the administrator runs it. Otherwise, it may stop only where the
// administrator's would. The log counts the outcomes in the lines that begin with "owner:".
//
//	go test ./undo -timeout 0 -seeds 200    in the directory test/e2e
//	go test ./undo -seed 17 -v              prints the reports; 17 is in the names of the seed's objects, as s17
//	go test ./undo -seeds 0 -noisy 64       only noisy seeds, with a round for each kind of noise
//	go test ./undo -seeds 0 -owners 50      seeds with an owner; add -noisy 0 to skip the noisy ones, and -timeout 0
//	go test ./undo -etcd -seeds 48          on a running etcd, and on its snapshot and WAL
//
// A seed fixes the steps, but not the order of the controllers' writes. A failure may need its whole round.
//
// The subtest "table" fails if kube-apiserver serves a resource that package nature does not know.
//
// The oracle does not cover aggregated APIs, encryption, several members, a real CSI driver, an interrupted
// command, --restore-status, --until, -l, or the prune of what a hidden deployer has deployed.
//
// # TestMistakes
//
// The test makes over thirty ordinary mistakes (mistakes_test.go): with kubectl (mistakes_kubectl_test.go), Helm
// (mistakes_helm_test.go), a stand-in for Flux (mistakes_flux_test.go, kustomize_test.go) and an operator
// (mistakes_operator_test.go). Each has a namespace of its own, called a site (site_test.go), in which other programs
// keep writing (site_busy_test.go).
//
// A mistake must be exactly one row of the list. The test then undoes that row, and pastes the printed commands that
// ask for the expected consents (site_undo_test.go). Nothing may be written before those are given. Then the exit
// code must be 0, and the declared fields, passwords and disks must be as before (site_state_test.go). Two mistakes
// can't be undone, so the command must exit with 1 and name what is left.
//
// A proxy kills the swap of disks after each of its writes (mistakes_swap_test.go), and a pause after some. A second
// run must then finish the undo (site_kill_test.go).
//
//	go test ./undo -run TestMistakes                  the flags of TestUndo skip this test
//	go test ./undo -run TestMistakes -short           a third of the mistakes, and one kill
//	go test ./undo -run TestMistakes/bad-commit -v    prints each command with its output
//
// Helm comes from the PATH or through micromamba. Without either, its mistakes are skipped. The test does not cover
// Argo CD, the upgrade of a HelmRelease, or the questions on a terminal.
package undo
