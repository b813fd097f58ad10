// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package snapshots tests the scheduled snapshots of real keelson processes, in a folder and in a real S3 server: the
// schedule, the retention, the loss of the leader and of the S3 server, and damaged objects.
//
// TestContinuousBackup and TestStandby lose a cluster under load, and bring it back from its stored log. The flags
// -length, -rate, -interval and -revisions make them longer.
package snapshots
