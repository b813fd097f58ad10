// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package security tests TLS on real server processes, and compares them with an etcd that has the same flags: which
// clients and members are accepted, with which versions and cipher suites; changed files without a restart; and
// clusters whose members authenticate by certificates, also together with etcd members.
//
// The package consists of tests. It imports only the test harness of keelson.
package security
