// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command pastbench measures "keelsonctl serve" beside a real kube-apiserver on the same member, and what an Event
// takes in the history of objects. It prints Markdown. Linux only.
//
//	go run ./cmd/pastbench -pods 50000
//
// The Events are those of the controllers and the scheduler for rollouts of many Deployments. They are deleted at once,
// as the end of their lease would do, and compacted (events.go).
//
// The Pods are copies of the one that kube-apiserver's own benchmarks use. They go straight into the store. After the
// point in time, four of ten are updated and one of ten is replaced, in rounds that each end with a compaction
// (pods.go). So half of each page comes from the history, out of several compactions. Both servers then list all Pods
// in turn, without gzip, and kube-apiserver from its cache (lists.go).
//
//	go run ./cmd/pastbench -undo -rounds 5
//
// With -undo, it deletes the ConfigMaps of a namespace instead, and measures how long "kubectl keelson" takes to
// restore them: through the relay, and through the history service as an administrator and as the namespace's owner
// (undo.go).
package main
