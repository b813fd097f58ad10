// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package top is the command that shows which objects fill the store, and who writes them.
package top
