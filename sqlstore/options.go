// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"cmp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/metrics"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
)

// Defaults of Options. Offline tools open a store with them, and so does the server where it sets no value.
const (
	DefaultCacheBytes        = 64 << 20
	DefaultMinLeaseTTL       = 2
	DefaultEventRingEvents   = 4096
	DefaultStreamQueueBytes  = 8 << 20
	DefaultStreamQueueItems  = 4096
	DefaultWatchBacklogBytes = 256 << 20
	DefaultCompactionBatch   = 1000
	DefaultReserveBytes      = space.DefaultReserve
)

// Options of a Store. Zero fields take the defaults above.
type Options struct {
	// DB are the options of the SQLite file; Path and Clock are required. The store sets OnCommit, Hurry and DiskShort
	// itself.
	DB sqldb.Options
	// Logger; nil disables logging.
	Logger *zap.Logger
	// CacheBytes bounds the values in memory that SQLite has, too, in bytes.
	CacheBytes int64
	// MinLeaseTTL is the shortest TTL granted, in seconds. As in etcd it is derived from the election timeout. It must
	// be the same on all members.
	MinLeaseTTL int64
	// EventRingEvents bounds the recent events kept for watchers that are slightly behind. Events that SQLite has not
	// committed yet are kept beyond the bound.
	EventRingEvents int
	// StreamQueueBytes and StreamQueueItems bound the queue of one watch stream, WatchBacklogBytes the queues of all
	// streams. A watcher beyond a bound reads the history instead.
	StreamQueueBytes  int64
	StreamQueueItems  int
	WatchBacklogBytes int64
	// CompactionBatch bounds the keys that a compaction visits at a time. Apply waits while it removes their versions.
	CompactionBatch int
	// NoCompaction leaves the rows of compacted revisions in the database, and adds nothing to the history. It is for
	// tools that read a store, whose answers must not depend on how far a compaction has come meanwhile.
	NoCompaction bool
	// NoApplyTimes leaves a write that an etcd has proposed without a time. It is for tools that replay old entries,
	// for which the present time says nothing.
	NoApplyTimes bool
	// ScrubInterval is the time between two reads of the whole database, which find damage. 0: none.
	ScrubInterval time.Duration
	// SelfCheck allows scrubs for a reason even without a ScrubInterval: to add the checksums that rows of older
	// releases lack, after Suspect, and while corruption is known.
	SelfCheck bool
	// ReserveBytes stay free on the database's disk when a snapshot for a slow reader is moved to a file there.
	ReserveBytes uint64
	// History says which versions of objects are kept after compactions. The zero value keeps none.
	History past.Retention
	// Metrics to update. Nil: no metrics.
	Metrics *metrics.Store
	// Observe is called for every change of the keyspace: by apply, at load and by compaction, by one goroutine at a
	// time. It must be quick. Nil: no calls.
	Observe func(registry.Change)
	// OnLease is called with the changes of leases, after the batch that made them is readable. Nil: no calls.
	OnLease func([]LeaseEvent)
	// OnError is called with each error that the store logs and goes on after: a failed compaction or scrub, a failure
	// of the history of objects, and corruption. The error has the message of the server log, and wraps the cause.
	// Those of writing the database go to DB.OnError. Any goroutine may call it, also during Open. It must be quick and
	// must not call the store. Nil: no calls.
	OnError func(error)
	// Authority authorizes requests. Nil: every request is permitted, and requests about users and roles are
	// ErrUnsupported.
	Authority Authority
}

// setDefaults fills in fields that are zero.
func (o *Options) setDefaults() {
	o.CacheBytes = cmp.Or(o.CacheBytes, DefaultCacheBytes)
	o.MinLeaseTTL = cmp.Or(o.MinLeaseTTL, DefaultMinLeaseTTL)
	o.EventRingEvents = cmp.Or(o.EventRingEvents, DefaultEventRingEvents)
	o.StreamQueueBytes = cmp.Or(o.StreamQueueBytes, DefaultStreamQueueBytes)
	o.StreamQueueItems = cmp.Or(o.StreamQueueItems, DefaultStreamQueueItems)
	o.WatchBacklogBytes = cmp.Or(o.WatchBacklogBytes, DefaultWatchBacklogBytes)
	o.CompactionBatch = cmp.Or(o.CompactionBatch, DefaultCompactionBatch)
	o.ReserveBytes = cmp.Or(o.ReserveBytes, DefaultReserveBytes)
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Metrics == nil {
		o.Metrics = metrics.NewStore(prometheus.NewRegistry(), func() metrics.StoreStats { return metrics.StoreStats{} })
	}
	if o.Observe == nil {
		o.Observe = func(registry.Change) {}
	}
	if o.OnLease == nil {
		o.OnLease = func([]LeaseEvent) {}
	}
}
