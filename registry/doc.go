// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package registry interprets kube-apiserver's keys and transactions: the resource, namespace and name in a key, which
// transactions a cluster can't do without, and how many objects and bytes of each resource the store holds.
//
// It also reads the names of resources as people type them, for the flags and for keelsonctl: see Name.
//
// # Place on the request's path
//
// When the store applies a write, it reports the write to an Accountant, which parses the key. Prometheus scrapes the
// Accountant. etcdapi/quota calls Vital and IsCompactRecord to decide which writes pass at the quota. The store's state
// does not depend on this package, and a store without Kubernetes keys works the same (invariant 2).
//
// # Where a key's resource is found
//
// kube-apiserver's --etcd-prefix ("/registry" by default) can be any path, so Parse has to find where the prefix ends.
// It goes through the key's segments from the left and stops at the first place where the rest has one of these forms:
//
//   - the storage prefix of a built-in resource (table.go), followed by the number of segments of the resource's scope:
//     pods/<namespace>/<name>, minions/<name>, services/specs/<namespace>/<name>;
//   - an API group, which has a dot, then a plural, which has none, then an object:
//     stable.example.com/crontabs/<namespace>/<name>, apiregistration.k8s.io/apiservices/<name>.
//
// If the prefix has a dot, a key can match both forms. A first segment with a dot counts as a prefix if a built-in
// resource follows it (OpenShift's prefix is "/kubernetes.io"). Right after "/registry" or "/kubernetes.io", a segment
// with a dot is a group. Elsewhere, it counts as a part of the prefix if a built-in resource begins two segments later.
// Below other prefixes, two cases thus remain ambiguous. A built-in resource after a prefix of several segments, whose
// last one has a dot, is taken for a custom resource. A custom resource in a namespace that is named like a built-in
// resource of cluster scope is taken for that resource. A resource of a newer Kubernetes, which no table has, is
// recognised below the default prefix only, and without its group. A caller that knows the prefix can avoid all this:
// it replaces the prefix by the default one.
//
// # Invariants
//
//   - Parse is pure and allocates nothing. Its result refers to the memory of its argument.
//   - An Accountant has separate figures for a bounded number of resources, with names of at most 253 bytes. All others
//     are counted together as "other" (invariant 7).
//   - No label of an Accountant has text from a key, unless the store has shown that the key is one of Kubernetes.
package registry
