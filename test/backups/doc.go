// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package backups is the oracle of the backups. It has only tests.
//
// A seed draws the life of a cluster and its backup location (steps_test.go), with lost and reverted disks and old
// members that return (starts_test.go), and with members of three that fail (three_test.go). A cluster is one real
// member or three (cluster_test.go), each with the real start, store, log, shipper and schedule (process_test.go). They
// talk through memory (network_test.go), in a bubble of testing/synctest, so minutes cost no time. A ledger of the
// acknowledged writes, which shares no code with the store (ledger_test.go), judges each step (judge_test.go):
//
//  1. Every moment that is listed restores, to exactly the ledger's keys, values and leases. A time is exact, or is
//     refused because of a clock. "latest" is production's, and needs no id unless the history has forked.
//  2. A restore that succeeds names all stored writes that it leaves out.
//  3. No revision that a client has seen is given to another write.
//  4. A moment that could be restored stays so for the retention.
//  5. Of two clusters that can see each other or one location, at most one begins to accept writes, unless one is a
//     clone or a copy beside a cluster that runs. Production is never kept from a restart.
//  6. A copy and its original both store all their writes, and "latest" is refused until a person chooses. Only a clone
//     stores nothing.
//
// Each step plans several moments, and some steps build them.
//
//	go test ./test/backups -timeout 0 -seeds 1000 -first 1001    one of two processes for 2000 seeds
//	go test ./test/backups -seed 17 -v                           prints the steps, and what the members log
//
// A seed fixes the steps, but not the order of goroutines, so a failure may need -count.
//
// The oracle does not cover S3, encryption, damaged files, members that join, a kill in the middle of a call to the
// location, a wrong clock that nothing contradicts, a restored cluster whose only snapshot a person has saved in etcd's
// format, or keelsonctl's flags and output.
package backups
