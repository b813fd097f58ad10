// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"bytes"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/wire"
)

// decoding is the memory for a decoded entry, which is several times as large as a heartbeat.
type decoding struct {
	request pb.InternalRaftRequest
	memory  wire.EntryMemory
}

var decodings = sync.Pool{New: func() any { return new(decoding) }}

// IsNodeHeartbeat is raftlog.Options.Deferrable for Kubernetes: a kubelet allows ten seconds for its heartbeat.
func IsNodeHeartbeat(entry []byte) bool {
	if !bytes.Contains(entry, []byte(registry.NodeLeaseNamespace)) {
		return false // spares all other writes the decoding
	}
	d, _ := decodings.Get().(*decoding)
	defer decodings.Put(d)
	return wire.UnmarshalInternal(entry, &d.request, &d.memory) == nil && registry.IsNodeHeartbeat(&d.request)
}
