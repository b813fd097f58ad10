// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package diskspace tells how much space a file system has left. It is the only reader of statfs(2), whose numbers
// need care: a file system may report none, or more than a sum can hold.
//
// The package imports nothing of keelson.
package diskspace
