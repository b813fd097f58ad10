// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package auth compares keelson's authentication and authorization with etcd's, on real server processes. The tests
// make every call with users of different permissions and with tokens of all kinds, while users and roles change, and
// across restarts and snapshots. The etcd is a separate server or a member of the same cluster.
//
// The package consists of tests. It imports only the test harness of keelson.
package auth
