// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package upstream runs test suites of etcd and of Kubernetes against keelson's program: "make test-upstream". With
// SERVER=etcd, they run against etcd, which shows whether a failure is keelson's.
//
// The suites are Go modules. The go.mod in the directory etcd pins etcd's, and one in test/e2e/kubernetes those of
// Kubernetes. exclusions.txt names each test that does not run, with the reason. The robustness suite gets the edits of
// edits_test.go, and the others run unchanged.
//
// A suite uses fixed ports, and takes any etcd that it finds there. So each has a network namespace of its own, which
// needs root. Its processes have a memory limit, and end with it. Its program "etcd" is the server under test.
//
// A suite passes if none of its tests fails, at least one passes, and the metrics of the server show a write. With
// -only, no write is asked for: the server of a single test may end before its metrics are read. A suite's output
// stays in bin/upstream/SERVER, with the histories and data directories of failed robustness tests.
//
// Run nothing heavy beside them: Kubernetes gives an API server ten seconds to start.
package upstream
