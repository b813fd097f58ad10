// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package quota decides which writes are refused for want of space.
//
// # Place on the request's path
//
// Before a write is proposed. There are two limits:
//
//   - The quota (--quota-backend-bytes) bounds the space of the store. A write that does not fit raises this member's
//     NOSPACE alarm, as in etcd. Until the alarm is disarmed, all members refuse what grows the store, except vital
//     writes.
//   - The reserve (--disk-reserve-bytes) is free disk space that deletions and compactions need before they free any.
//     While less is free, this member refuses what grows the store. etcd has no such limit.
//
// Deletions and compactions pass both limits. So do, unless an operator wants etcd's behaviour, the few writes without
// which a Kubernetes cluster fails before anything is deleted or compacted (see registry.Vital): the alarm is disarmed
// just before such a write, and raised again after it. When there is space again, also for the write that was
// refused, the alarm is disarmed by the member that raised it or, if that member was removed, by the others.
//
// # Guarantees
//
//   - Nothing here changes what an entry does when it is applied (invariant 2). The alarm is an entry of the log, which
//     the caller proposes.
//   - The space of the store is bounded (invariant 7): by the quota, by what is written within 20 ms after a sample of
//     the space, and by a fixed share for vital writes.
//   - An alarm that an operator has raised for a member is left to the operator until the member restarts or is
//     removed. This does not hold if the member has raised an alarm itself since its start, because the log does not
//     tell who raised an alarm.
//
// # Imports
//
// registry, which knows the vital writes; sqlstore, for its error; metrics; etcd's generated messages and its type of
// ids, clockwork and zap.
package quota
