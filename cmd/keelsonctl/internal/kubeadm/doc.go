// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package kubeadm keeps etcd.local of the ConfigMap kubeadm-config in step with the members' static Pods, and compares
// the two for doctor. "kubeadm upgrade" and "kubeadm join" write the Pod from that ConfigMap. If it names an etcd with
// a lower version than keelson's tag, an upgrade skips the member, and the renewal of its certificates.
//
// The API server is that of the node's admin.conf. The user's own kubeconfig may name another cluster.
package kubeadm
