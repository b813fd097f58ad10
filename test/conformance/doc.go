// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package conformance runs Kubernetes' own storage tests on a real server process.
//
// k8s.io/apiserver exports tests for implementations of its storage.Interface. This package runs every test that
// kube-apiserver's authors run on their etcd3 store or on the watch cache. The tests share one process and use
// different key prefixes. Tests that count revisions or need flags have their own process.
//
// A further test parses the source of k8s.io/apiserver. It fails for each exported test that this package neither runs
// nor excludes with a reason.
//
// The suite is that of the version in go.mod. release_test.go has the cases whose form changes between versions.
//
// KEELSON_TEST_SERVER=etcd runs the same tests on etcd. A test that fails there too does not show a bug of keelson.
//
// The tests check invariants 4, 5, 6 and 8 of ARCHITECTURE.md. The package imports only the test harness of keelson.
package conformance
