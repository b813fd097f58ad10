// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package render prints Kubernetes' objects as kubectl does, and their differences.
//
// Allowed imports: the shared packages of keelsonctl, and no command.
package render
