// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package health decides whether a member is sick, and what follows from that. It has no clock, network, disk or
// goroutine: raftlog and etcdapi measure, and act.
//
// Place on the request's path: beside it. A request only looks at the last Verdict.
//
//	raftlog: how long work has waited     \
//	sqlstore: whether it knows corruption  -> Judge -> probes, metric, doctor; refusals; a change of leader
//	other members: their own Report       /
//
// A member is sick if its store is corrupt, if it has no leader, if work waits and makes no progress, or if its network
// loses large packets and the others can do without it. The length of a queue or of a request never counts, so a member
// that is idle or busy is well.
//
// # The verdict never makes things worse
//
// Of these rules, an earlier one wins:
//
//  1. No wrong byte is served, and no write is lost or applied twice.
//  2. No client does worse than with etcd. The bench's -seeds looks for exceptions.
//  3. Clients of all endpoints get away from a sick member.
//
// A member can't know whether its clients have other endpoints. So it refuses only what would fail there anyway, and
// only if another member says that it is well, or if it reaches no quorum. It asks the others only while it is InDoubt.
// Nothing here removes a member or touches its files.
package health
