// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package backups is the oracle of the backups. It has only tests.
//
// A seed draws a scenario for a cluster and its backup location (steps_test.go): lost and reverted disks
// (starts_test.go), members of three that fail (three_test.go), old data directories that return and are overruled or
// recovered (returns_test.go), and a split brain with a second cluster (splitbrain_test.go).
//
// A cluster is one real member or three (cluster_test.go), each with the real start, store, WAL, shipper and schedule
// (process_test.go). They talk through memory (network_test.go), in a bubble of testing/synctest, so minutes cost no
// time. Each step (verify_test.go) and each advice to the operator (advice_test.go) is compared with a ledger of the
// acknowledged writes, which shares no code with the store (ledger_test.go). The rules of a restore:
//
//  1. Every moment that is listed restores, to exactly the ledger's keys, values and leases. A time is exact, or is
//     refused because of a clock. "latest" is production's, and needs no id unless the history has forked.
//  2. A restore that succeeds names all stored writes that it leaves out, unless a person has dropped their WAL
//     archive.
//  3. No revision that a client of production has seen is given to another write.
//  4. A moment that could be restored stays so for the retention.
//
// The rules of a start, in the order of package start:
//
//  5. No advice loses a write in silence. It shows the members, the last revision and its time of both sides, and whole
//     commands.
//  6. A directory that has never served stops nobody, and waits if its parent has gone on. A member whose own cluster
//     has a leader starts. Production is never kept from a restart.
//  7. Old members wait for a successor that has served, if a peer or the location shows it, or a peer has shown it.
//     Writes that are in no backup don't change that. A location that is down stops nobody.
//  8. If both have served, both store all their writes, both restart, and neither prunes the other's. "latest" is
//     refused until a person chooses, and the other side then waits. Only a clone stores nothing.
//  9. A member that is overruled or recovered uses no revision again that the backups show. A recovery settles
//     "latest".
//
// Each step plans several moments, and some steps build them.
//
//	go test ./test/backups -timeout 0 -seeds 1000 -first 1001    one of two processes for 2000 seeds
//	go test ./test/backups -seed 17 -v                           prints the steps, and what the members log
//
// A seed fixes the steps and the elections, but not the order of goroutines, so a failure may need -count.
//
// The oracle does not cover S3, encryption, corrupt files, members that join, the refusals of raft's real transport, a
// kill in the middle of a call to the location, a wrong clock that nothing contradicts, a restored cluster whose only
// snapshot a person has saved in etcd's format, directories of etcdutl, or keelsonctl's flags and output.
package backups
