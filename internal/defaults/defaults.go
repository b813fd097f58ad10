// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package defaults

import "time"

// Each constant belongs to the flag of that name, and has the same value as in etcd.
const (
	HeartbeatMillis        = 100
	ElectionMillis         = 1000
	SnapshotCount          = 10_000
	SnapshotCatchUpEntries = 5000
	MaxSnapshots           = 5
	MaxWALs                = 5

	QuotaBackendBytes = 2 << 30
	MaxRequestBytes   = 1536 << 10
	MaxTxnOps         = 128

	WatchProgressInterval       = 10 * time.Minute
	WarningApplyDuration        = 100 * time.Millisecond
	WarningUnaryRequestDuration = 300 * time.Millisecond
)
