// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"keelson.io/keelson/replica"
	"keelson.io/keelson/sqlstore/wire"
)

// observeApplied counts a batch of applied entries. Only the time of the whole batch is known, so each entry counts
// with an equal share.
func (m *serverMetrics) observeApplied(b replica.Batch) {
	if b.Slow {
		m.SlowApplies.Inc()
	}
	share := b.Took / time.Duration(len(b.Entries))
	for i, e := range b.Entries {
		applied, ok := m.applies[entryKind(e.Data)]
		if !ok {
			applied = m.otherApply
		}
		applied.observe(share, b.Outcomes[i].Err)
	}
}

// entryKind returns the kind of an entry's request, 0 if it is unknown.
func entryKind(data []byte) wire.Kind {
	for len(data) > 0 {
		field, _, length := protowire.ConsumeTag(data)
		if length < 0 {
			return 0
		}
		if _, known := proposedKinds[wire.Kind(field)]; known {
			return wire.Kind(field)
		}
		_, _, length = protowire.ConsumeField(data)
		if length < 0 {
			return 0
		}
		data = data[length:]
	}
	return 0
}

// replicaEvents feeds the metrics of applying and restoring.
func (m *serverMetrics) replicaEvents() replica.Events {
	return replica.Events{
		Applied:      m.observeApplied,
		RestoreBegun: func() { m.SnapshotApplying.Set(1) },
		RestoreEnded: func() { m.SnapshotApplying.Set(0) },
	}
}
