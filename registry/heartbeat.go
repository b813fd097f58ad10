// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// NodeLeaseNamespace has the Lease objects by which nodes show that they are alive.
const NodeLeaseNamespace = "kube-node-lease"

// IsNodeHeartbeat reports whether a request does nothing but renew the Lease of a node: by kube-apiserver's update, or
// by a plain put.
func IsNodeHeartbeat(r *pb.InternalRaftRequest) bool {
	key := r.GetPut().GetKey()
	if renewsLease(r.GetTxn()) {
		key = r.Txn.Compare[0].Key
	}
	k, ok := Parse(string(key))
	return ok && k.IsLease() && k.Namespace == NodeLeaseNamespace
}
