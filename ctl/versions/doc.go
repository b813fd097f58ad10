// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package versions reads the versions of Kubernetes' objects, from a member that runs or from a database file.
//
// keelsonctl's commands about objects read through this package.
//
// A Source answers one question: which versions did some objects have in a period? A state is the answer for a single
// moment, and a history the answer for a longer period. Member asks the service keelson.objects.v1, and an etcd for its
// keys. Store opens a database file, and answers as the service does. ReadPage reads a state in the order of its keys,
// a page at a time (page.go).
//
// The time of a read should depend on its answer, and not on the cluster. So one query can cover hundreds of resources,
// or single keys (selection.go), and can ask for less than whole objects (Detail). A member masks Secrets before it
// sends them, unless the command needs their content.
//
// Each member has a history of its own. If the asked one lacks a part of an answer, Member asks the others how far
// their histories go back, and turns to the one that knows most, before it passes a version (others.go). Both sources
// also find the prefixes below which kube-apiserver has stored objects (prefixes.go).
//
// The package does not decode objects.
//
// # Points in time
//
// ParseMoment reads a point in time as people type or paste it: a time, an age or a revision. A time is read word by
// word (moment_words.go), so that the orders of date, journalctl, kubectl, klog and keelsonctl need no layout each. It
// is then placed in its zone (moment_zone.go) and in the calendar (moment_calendar.go). A text that names no point in
// time, two of them, or one in the future is refused with the cause.
package versions
