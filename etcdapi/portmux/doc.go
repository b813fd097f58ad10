// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package portmux serves gRPC and HTTP/1 on one port. It reads the first bytes of each connection and passes the
// connection to one of two listeners.
//
// # Place on the request's path
//
// Before it, once for each connection. A connection that begins with HTTP/2's preface goes to gRPC. Every other one
// goes to HTTP/1, whose server can also answer garbage. For a TLS connection, the protocols that the client offers in
// the handshake decide.
//
// Why not cmux, which etcd uses: it has no limit on connections that send nothing, and its connections can't close
// their sending half. TestSilentConnectionsKeepNobodyOut and TestConnectionsCanBeEndedHalf check what it lacks.
//
// # Guarantees
//
// Invariant 7 of ARCHITECTURE.md: a connection that sends nothing, or does not finish its handshake, is closed after a
// timeout. The number of such connections has a limit, which depends on the number of files that the process may open.
// At the limit, the oldest connection from the address with the most connections is closed, so that a flood from one
// host evicts itself.
package portmux
