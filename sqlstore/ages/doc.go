// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package ages reads a length of time as people write it, for the flags of keelson and keelsonctl.
package ages
