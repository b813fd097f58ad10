// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command keelson is an etcd v3 server for Kubernetes control planes, which keeps its data in a SQLite database.
package main

import "keelson.io/keelson/server"

func main() {
	server.Main()
}
