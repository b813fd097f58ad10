// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package clients runs existing client software on etcd and on keelson: the packages of etcd's Go client (concurrency,
// leasing, mirror, naming, namespace, ordering, snapshot) and flannel's subnet manager. Each test runs on a single
// server and on a cluster of three, and expects the same results from both kinds. Most tests kill a member in between.
//
// The package consists of tests and of a program in a separate module (flannel). It imports only the test harness of
// keelson.
package clients
