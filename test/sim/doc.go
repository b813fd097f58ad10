// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package sim runs a whole cluster in one process and one goroutine. Events are in a queue, ordered by virtual time. A
// seed determines everything that is random: clocks, network, disks, crashes and clients. The same seed repeats the
// same run, so that a failure can be examined as often as necessary:
//
//	go test ./test/sim -run TestSeeds -seeds 1 -seed 4711 -trace
//
// # The world
//
// The nodes are real: raftlog.Log, driven step by step through raftlog.Manual, with the raft library. raft draws its
// election timeouts from crypto/rand.Reader, which is replaced by a seeded one. The parts below the log have two forms:
//
//   - The log's storage is simulated (simlog.go): its segments know which bytes are synced. For one seed in six, it is
//     package raftlog/disk with real files (files.go). After a crash, each unsynced sector at the end of a file
//     survives at random. Each write of many entries is also torn in a copy of the log, which must be readable.
//   - The state machine is a small key space in memory (keyspace.go, memory.go). For one seed in fifteen, it is the
//     real one: replica.StateMachine with sqlstore and SQLite (sqlite*.go), including its snapshots, restores and watch
//     streams. Its values share bases.
//
// The simulated forms are fast and find bugs in raftlog. The real forms find bugs in raftlog/disk, sqlstore and
// replica. gRPC, rafthttp, the lessor and the programs are not simulated; test/cluster tests them. There is no
// compaction with SQLite, because a separate goroutine does it at times that no seed controls.
//
// # Faults
//
// A seed selects which kinds of faults its run has (plan.go), so that each kind also occurs without all others:
//
//   - messages that are lost, delayed, reordered or duplicated; partitions, also in one direction only;
//   - clocks with different speeds, hours apart, or set to another time during a restart;
//   - process crashes, and power losses that drop or tear unsynced data, between any two steps and during a save, a
//     snapshot, a transfer or a restore;
//   - disks that are slow, hang or fail for some time;
//   - members that are added, promoted, removed, or replaced after a loss of their data; transfers of leadership;
//   - snapshots that are interrupted or lost; compactions of the history.
//
// At the end all faults stop. Within a bound of virtual time, all members must agree and each member must accept a
// write.
//
// # Members with --auto-join
//
// With Options.AutoJoin (-auto-join), each node is the directory of a host, and no administrator replaces members. A
// host asks the questions and proposes the changes as the server does (host*.go). All decisions are those of package
// autojoin. These faults come on top of the others (fleet.go):
//
//   - a directory is lost or damaged, also two at once, during the founding and during a join;
//   - a second machine has the name of a member, at the same URL or at another one, and the first one is cut off and
//     returns;
//   - a machine with a new name comes, or a person adds a learner.
//
// In one world of four, the losses may take the quorum. But once a cluster exists, the URL of one founder always leads
// to data: without that, nobody can tell the founders from those of a new cluster. Twins come after the first election.
//
// fleetchecks.go checks each founding and each change against what the world knows. At the end each name must have one
// voter, unless no quorum has data. joinbugs.go plants wrong decisions, for TestAutoJoinPlantedBugs.
//
// # Checkers
//
// The numbers are those of the invariants in ARCHITECTURE.md:
//
//  1. An acknowledged proposal is on the synced disks of a quorum of the voters at that moment (history.acknowledged).
//     Synced data, including the hard state, is present after a crash (ledger.recovered). No index is applied with two
//     contents (history.note). A term has one leader, in one run of its process (history.leads).
//  2. The response to an entry and the state after it are equal on all nodes and on an oracle (history.applied,
//     history.compare). At the end, HashKV is equal on all members.
//  3. After a restart, a node has a state that a node without a crash had at the same index (history.known), and can
//     replay the rest. The log is released only up to the index at which the state is durable (storage.SaveSnapshot).
//  4. Revisions never decrease: not on a node (history.local), not for any client after an acknowledgement
//     (history.write), and not by a snapshot (history.restored).
//  5. A watcher gets each event once, in order, in whole revisions, and progress notifications after the events, across
//     crashes and changes of the member (watcher.take). It is cancelled as compacted only after a compaction.
//  6. Reads and writes are linearizable. This is checked exactly and at once by revisions (history.read), and for the
//     whole run by porcupine, which does not use revisions (linear.go).
//
// In addition, a proposal is applied at most once, and never after the log has reported that it was not accepted
// (history.count).
//
// The checkers are tested, too. bugs.go and the code that reads plan.bug add errors around the log, and TestPlantedBugs
// expects that the responsible checker finds each one. Blind runs disable the checkers that read the disks, so that an
// error must be found by its effects.
package sim
