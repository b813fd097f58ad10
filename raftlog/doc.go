// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package raftlog orders requests: it appends proposals to a replicated log, makes them durable, and applies them to a
// state machine in the log's order. It does not interpret entries.
//
// On a request's path it stands between etcdapi, which proposes and reads, and the state machine (replica):
//
//	Propose -> pacing -> batch -> write-ahead log + fdatasync || replicate -> commit -> apply -> result
//	ReadIndex -> (ask the leader ->) applied far enough -> read locally
//
// A member that lags too far behind gets the state machine's whole content through the same Transport.
//
// Invariants held here (numbers of ARCHITECTURE.md):
//
//  1. A proposer gets its result only after its entry is on disk on a quorum and applied. A proposal is applied at most
//     once, even if it is proposed again after the loss of a leader.
//  3. Segments of the log are released only up to the entry that the state machine holds durably. At start all later
//     entries are replayed.
//  6. ReadIndex returns only when the local state includes every write acknowledged before the call.
//  7. Queues have bounds, named in Options.
//
// DESIGN.md describes the parts, the order of their steps, and the reasons.
package raftlog
