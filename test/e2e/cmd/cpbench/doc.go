// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command cpbench measures what a real control plane costs its datastore: the
// processor time that the store's members use while objects are created
// through kube-apiserver, while a Deployment is scaled, and while nothing
// happens. Then it compares the size of one member's store with that of all values
// that the control plane has written. Stores run in turn, round by round, each on a
// fresh control plane, and the medians are printed as Markdown tables. Linux only.
//
//	go run ./cmd/cpbench -stores etcd,keelson -rounds 3
//
// With -apply, it installs real software from a folder of manifests instead. No container runs, so kube-apiserver calls
// webhooks and APIServices in vain. Run it in a network namespace that has only loopback.
package main
