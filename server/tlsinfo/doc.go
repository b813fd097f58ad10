// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package tlsinfo secures connections with the files that etcd's transport.TLSInfo names: certificates with their keys,
// CA bundles and revocation lists. The files are read again for every incoming connection, and every five seconds
// for connections to other members, so that a new file takes effect without a restart.
//
// Place on the request's path: before it, once a connection.
//
// Invariants held here:
//
//   - A new connection is verified with the files as they are at that moment. Session tickets are disabled, because
//     they would let a client resume a session that was verified with older files.
//   - A file that can't be used changes nothing. The previous contents stay in use, and each fault is logged once. At
//     the start, such a file is an error.
//   - A new CA bundle for members changes nothing while it rejects the member's own certificate. Members usually share
//     their CA, so they would refuse each other. At the start, such a bundle is used, as in etcd.
//   - A file is read whole or not at all. A member's file that rafthttp would read in part counts as unusable.
//   - Open connections are not verified again.
package tlsinfo
