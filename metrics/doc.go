// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package metrics defines what a keelson server exports to Prometheus. A figure that etcd exports too has etcd's name,
// type, labels and buckets, so that etcd's dashboards and alerts work unchanged. The names of all others begin with
// keelson_.
//
// # Place on the request's path
//
// Beside it. The constructors for a layer are in the file named after it, and take the Registerer (nil: nothing is
// exported). There are two kinds of metrics:
//
//   - Figures that a layer keeps anyway, such as the number of keys, are read at each scrape. The constructor takes a
//     function that returns all of them at one moment. Any goroutine may call it, and it must be fast.
//   - Everything else is a field of the constructor's result, which the layer updates when an event occurs.
//
// To add a metric, define it in the constructor for the layer that feeds it, such as that in store.go. Then update it
// in the layer's code, or, if it is read at each scrape, in server/observe.go.
//
// Some of etcd's packages register their own metrics when they are linked. These are not defined again: etcd_disk_wal_*
// (storage/wal), etcd_snap_* (etcdserver/api/snap), etcd_cluster_version, etcd_network_known_peers and
// etcd_server_is_learner (etcdserver/api/membership), etcd_network_peer_* (etcdserver/api/rafthttp). They use the
// default registry, and therefore a server does so too. Tests use their own registries.
//
// # Invariants
//
//   - A metric with a name of etcd's has etcd's type, labels and buckets. A test compares them with those of an etcd
//     server.
//   - Label values come from bounded sets. A client's text becomes a label value only through Label, and the caller
//     bounds the number of such values (invariant 7).
//   - Registering a metric twice is a programming error and panics.
package metrics
