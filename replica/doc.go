// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package replica makes a member's store the state machine of its log: it applies committed entries to the store,
// changes the membership by etcd's rules, and sends and restores snapshots of the store.
//
// Place on the request's path: between raftlog, whose StateMachine it implements, and sqlstore. It converts between the
// two and decides nothing about keys: what an entry does to them is the store's.
//
//	raftlog -> Apply, ApplyConfChange -> sqlstore -> outcomes -> raftlog
//	raftlog -> OpenSnapshot, VerifySnapshot, Restore -> the store's file
//
// As changes of membership are applied, Neighbours connects this member with the others and disconnects it from those
// that were removed.
//
// Invariants held here (numbers of ARCHITECTURE.md):
//
//	2  Whether a change of membership is accepted depends on the applied state and on MaxLearners, which must be
//	   equal on all members, as in etcd.
//	3  Rows of a change and the log's configuration after it are one transaction of the store.
//	8  A change that does not fit the membership is refused and changes nothing.
//
// # The offline replay
//
// A Replayer applies raft's entries to a store while no member runs on it. It is the one offline replay: package
// restore feeds it from the WAL archive, and package datadir from the WAL of a stopped member (replayer_wal.go). The
// caller says which entries are applied, and checks the result.
//
// What always holds:
//   - The entries have the same effect as on a member (invariant 2 of ARCHITECTURE.md). No lease expires by itself.
//   - A full or failing disk ends the replay with its error. A member would wait for the disk.
//   - So does an error after which a member would go on, such as a failed compaction, unless the caller opts out.
//   - The first such error is final. The methods return it in place of the errors that follow from it.
//   - Memory is that of the store, one batch of entries, and the versions by which compactions lag behind.
package replica
