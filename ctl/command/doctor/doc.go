// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package doctor is the command that examines a cluster, its snapshots and this machine, and says what to do.
package doctor
