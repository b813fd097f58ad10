// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package leasetime tells when the writes of an etcd were made. etcd records no times, but Kubernetes renews its Leases
// every few seconds, and each renewal has its renewTime. So a write was made between the renewals around it.
//
//   - renewals.go collects the renewals, each at a position: a revision, or the index of an entry.
//   - vote.go drops those that the clocks of the other nodes contradict. Each node has one vote, however many Leases it
//     holds. In a tie, the control plane decides, as the members' clocks do in keelson.
//   - clock.go bounds the time of a position, and the position of a time.
//   - source.go gives these times to the versions of a source, and turns the times of a query into revisions.
//
// A clock that is wrong by less than the time between the renewals of the others can't be noticed.
package leasetime
