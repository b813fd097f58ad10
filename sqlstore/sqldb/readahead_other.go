// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

//go:build unix && !linux

package sqldb

// willNeed does nothing: there is no call that all these systems have.
func willNeed(int, int64, int64) {}
