// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package defaults names the defaults of those flags that an offline tool or a test must also know. The table of flags
// in server/options uses these names, and has all other defaults itself.
package defaults
