// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command keelson is an etcd v3 server that keeps its data in a SQLite database. It is made for Kubernetes control
// planes.
//
// This package is the top of the import graph. It reads the settings by package options, opens the other packages'
// parts and connects them:
//
//   - start.go connects package start, which decides whether and how the member starts. startserver.go answers
//     meanwhile.
//   - run.go opens the parts from bottom to top, serves, and closes the parts in reverse.
//   - peers.go connects the parts that exchange messages with other members.
//   - listen.go opens the ports. tls.go secures their connections, by package tlsinfo, which also reloads changed
//     files.
//   - observe.go connects the log and the store with their metrics.
//
// Everything else belongs in a package of its own.
package main
