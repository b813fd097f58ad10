// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package render prints Kubernetes' objects as kubectl does, and their differences.
//
// A list is printed object by object (list.go, jsonpath.go), so that its length does not count for memory. The time for
// a difference (diff.go, edits.go) is about linear in the lines. Differences and lists of changed fields are for
// people, so they leave out what only repeats a change (fields.go).
package render
