// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package etcdwal runs keelsonctl on real etcds, their snapshots and their WALs.
//
// TestSeeds takes etcd 3.5, 3.6 and 3.7, with one member and with three, through drawn writes and faults. A snapshot of
// a drawn moment is rolled forward, and each revision must equal what a watcher has recorded. Then all members are
// killed, and a restore must give etcd every acknowledged write. At last, a drawn write is taken out of a WAL, which
// the restore must notice. A seed decides the steps, but not their timing.
//
//	go test ./test/etcdwal -run TestSeeds -seeds 100 -timeout 1h
//
// The other tests have wrong and corrupt files, gaps, wrong clocks, a full disk, and the files that an undo saves.
package etcdwal
