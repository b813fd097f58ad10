// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package timer waits for a clock until a context ends.
package timer
