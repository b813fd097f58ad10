// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package testcases

import "go.etcd.io/etcd/server/v3/storage/wal"

// SmallSegments gives all logs of this process segments of 1 MiB instead of 64 MB. A member reads its last segment to
// the end at each start, which is most of the work in a test that writes a few entries. Call it in TestMain.
func SmallSegments() { wal.SegmentSizeBytes = 1 << 20 }
