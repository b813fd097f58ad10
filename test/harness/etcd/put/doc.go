// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command put writes a key 30 times through the endpoints that are its arguments, and prints the last revision. The
// harness builds it with the client of each version of etcd.
package main
