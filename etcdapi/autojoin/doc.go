// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package autojoin has the decisions of --auto-join: what a member without data does, and how the leader answers it.
// It has no clock, network, disk or goroutine. The server and test/sim ask the questions and make the changes.
//
// Place on the request's path: beside it. The raft log gets nothing but etcd's changes of membership.
//
//	a process without data draws an id (NewID), and again and again:
//	  asks Seeker.URLs for their Answer -> Seeker.Next -> Found   all initial members are empty
//	                                                   -> Adopt   an operator has added this member
//	                                                   -> Ask     a Request goes to the leader
//	the leader, after a linearizable read:
//	  asks Leader.URLs for their Answer -> Leader.Join -> Remove the old id, Add the new one as a learner, Done
//	a learner whose id IsAutomatic, once it serves:
//	  asks the leader                   -> Leader.Promote -> Promote, Done
//	a member that has found corruption, and could go on:
//	  asks the leader                   -> Leader.Leave -> Done: it stops, and is a process without data
//
// # No state of a join is stored
//
// Each process draws its own id, and writes it into a WAL only after the leader has added it. If the process ends
// before that, the next one replaces the learner like any other lost member. If it ends later, the next one has a WAL
// and starts. So no id is used without its WAL. The id itself is the mark of an automatic learner, which therefore
// survives elections, snapshots and restarts.
//
// # Bootstrap
//
// The initial members are those of --initial-cluster (Seeker.Founders). Their ids follow from the flags, so each must
// know that its id is unused. It knows that if all of them were empty at the same time while its process ran: they had
// no data, or a WAL that has seen no election. Two rounds of answers from the same processes prove that. A member that
// has the proof names these processes in its Answer, so that they can follow after the first election. One that comes
// too late joins as a lost member does.
//
// # Replacing
//
// Only the request of a process with the same name removes a member. That process must answer at its own peer URL, and
// the member must be silent in raft and at its peer URLs. A removed member keeps its directory, and with it never asks
// again. So two machines with one name do not replace each other in turn.
//
// Invariants held here (numbers of ARCHITECTURE.md):
//
//	1  No member votes under an id whose WAL is lost. No bootstrap while an initial member may have data.
//	8  A request that does not fit the cluster changes nothing, and the answer says why.
package autojoin
