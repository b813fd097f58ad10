// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"bytes"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/wire"
)

// IsNodeHeartbeat is raftlog.Options.Deferrable for Kubernetes: a kubelet allows ten seconds for its heartbeat.
func IsNodeHeartbeat(entry []byte) bool {
	if !bytes.Contains(entry, []byte(registry.NodeLeaseNamespace)) {
		return false // spares all other writes the decoding
	}
	var r pb.InternalRaftRequest
	return wire.UnmarshalInternal(entry, &r, new(wire.EntryMemory)) == nil && registry.IsNodeHeartbeat(&r)
}
