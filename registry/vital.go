// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"bytes"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// compactKey is the key of the API servers' compaction record. It has no prefix.
const compactKey = "compact_rev_key"

// maxVitalBytes bounds the value of a vital write. Lease objects have a few hundred bytes.
const maxVitalBytes = 8 << 10

// vitalNamespaces have the Lease objects for the heartbeats of nodes and the leader elections of controllers.
var vitalNamespaces = map[string]bool{NodeLeaseNamespace: true, "kube-system": true}

// Vital reports whether a cluster soon fails without a transaction. There are two kinds. If the Lease objects of nodes
// and controllers are not renewed, all nodes count as failed within a minute. If the API servers can't write their
// compaction record, nothing is compacted. The next compaction frees the space that such a transaction takes.
func Vital(r *pb.TxnRequest) bool {
	return (IsCompactRecord(r) || renewsLease(r)) && len(r.Success[0].GetRequestPut().GetValue()) <= maxVitalBytes
}

// IsCompactRecord reports whether a transaction writes the compaction record. By this write, the API servers choose
// which of them compacts.
func IsCompactRecord(r *pb.TxnRequest) bool {
	return putsOneKey(r) && r.Compare[0].GetTarget() == pb.Compare_VERSION && string(r.Compare[0].GetKey()) == compactKey
}

// renewsLease reports whether a transaction updates a Lease object of a node or a controller that the caller has read.
// Since Kubernetes 1.38, kube-apiserver may send it without an else branch.
func renewsLease(r *pb.TxnRequest) bool {
	if !putsOneKey(r) {
		return false
	}
	compare := r.Compare[0]
	if compare.GetTarget() != pb.Compare_MOD || compare.GetModRevision() == 0 {
		return false
	}
	k, ok := Parse(string(compare.GetKey()))
	return ok && k.IsLease() && vitalNamespaces[k.Namespace]
}

// putsOneKey reports whether a transaction puts a key if a comparison with that key holds, and otherwise at most reads
// the key.
func putsOneKey(r *pb.TxnRequest) bool {
	if len(r.GetCompare()) != 1 || len(r.GetSuccess()) != 1 || len(r.GetFailure()) > 1 {
		return false
	}
	compare, put := r.Compare[0], r.Success[0].GetRequestPut()
	for _, op := range r.Failure {
		if get := op.GetRequestRange(); get == nil || !bytes.Equal(get.Key, compare.GetKey()) || len(get.RangeEnd) != 0 {
			return false
		}
	}
	return compare.GetResult() == pb.Compare_EQUAL && len(compare.GetRangeEnd()) == 0 &&
		put != nil && bytes.Equal(put.Key, compare.GetKey()) && !put.PrevKv && !put.IgnoreValue && !put.IgnoreLease
}
