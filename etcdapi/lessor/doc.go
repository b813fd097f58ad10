// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package lessor has the deadlines of leases. It knows when a lease of the store expires and proposes its revocation.
//
// # Place on the request's path
//
// Beside it. The store owns the set of leases, which only committed entries change (invariant 2). It reports each
// change through Granted, Revoked and Checkpointed. On the leader, every lease has a deadline. A renewal changes only
// that deadline and usually needs no entry in the log. The lessor proposes the revocation of expired leases. At every
// checkpoint interval it proposes the remaining times of long leases, so that these do not start anew with the next
// leader. The Proposer records them only while all members run keelson. On other members, the lessor only has the set
// of leases.
//
// # Guarantees
//
//   - Only a committed revocation removes a lease. A lessor with a wrong clock can only propose a revocation too early
//     or too late.
//   - Only the leader proposes, and its proposals are valid in its term only. So a leader that stalled while another
//     member took over revokes nothing.
//   - A new leader gives all leases their full time, or what remained of it at the last checkpoint, and an election
//     timeout more, because clients could not renew them while there was no leader.
//   - A renewal is confirmed only while no other leader can end the lease before the time that the client was told (see
//     Leadership).
//   - A stalled process can't renew leases, so the time of the stall is added to the deadlines of all leases that are
//     not being revoked. Durations are measured
//     with the member's own monotonic clock.
//   - A renewal counts from its arrival, even if the leader is slow. When the client gets the response, older
//     checkpoints of the lease are cleared.
//   - A lease whose revocation may be in the log is not renewed. The renewal waits for the result of the revocation.
//   - At most revokeRate revocations a second are proposed, maxPending at a time (invariant 7).
//
// All time comes from Options.Clock.
package lessor
