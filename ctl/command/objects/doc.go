// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package objects has the commands about Kubernetes' objects and their history: get, history, diff, changes, who
// and check.
package objects
