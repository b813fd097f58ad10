// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
)

// observed holds the parts whose figures metrics read at a scrape. Each pointer is set when its part is open.
type observed struct {
	store atomic.Pointer[sqlstore.Store]
	log   atomic.Pointer[raftlog.Log]
	raft  *metrics.Raft
}

// newObserved registers the log's metrics before the log is open. So a founder that waits for others shows that it has
// no leader.
func newObserved(reg prometheus.Registerer) *observed {
	o := &observed{}
	o.raft = metrics.NewRaft(reg, o.raftStats)
	return o
}

// plainBytes returns the memory of the store that has no pointers.
func (o *observed) plainBytes() int64 {
	if store := o.store.Load(); store != nil {
		return store.PlainBytes()
	}
	return 0
}

// delayedBytes returns the size of the writes that wait for room in the log.
func (o *observed) delayedBytes() float64 {
	if log := o.log.Load(); log != nil {
		return float64(log.DelayedBytes())
	}
	return 0
}

func (o *observed) storeStats(beingCopied bool) metrics.StoreStats {
	store := o.store.Load()
	if store == nil {
		return metrics.StoreStats{}
	}
	s := store.Stats()
	size, inUse := s.Sizes()
	return metrics.StoreStats{
		Keys: s.Keys, Revision: s.Revision, CompactRevision: s.CompactRevision, CompactedVersions: s.CompactedRows,
		DBBytes: size, DBInUseBytes: inUse, FileBytes: s.DB.TotalBytes, WALBytes: s.DB.WALBytes,
		WALReaders: int64(s.DB.WALReaders), WriterFailing: s.DB.Err != nil,
		BacklogBytes: s.DB.BacklogBytes, BacklogRows: int64(s.DB.BacklogRows), BacklogLimitBytes: s.DB.BacklogLimitBytes,
		CommittedRows: s.DB.CommittedRows, Checkpoints: s.DB.Checkpoints, PendingDeletes: s.DB.PendingDeletes,
		Compacting: s.Compacting, VacuumedPages: s.DB.VacuumedPages, CheckpointsHeld: beingCopied,
		CacheBytes: s.CacheBytes, CacheHits: s.CacheHits, CacheMisses: s.CacheMisses, BaseCacheBytes: s.DB.CachedBaseBytes,
		Scrubbed: s.Scrubbed, Damaged: s.Damaged,
		WatchStreams: s.Watch.Streams, Watchers: s.Watch.Watchers, SlowWatchers: s.Watch.Lagging,
		Events: s.Watch.Events, PendingEvents: s.Watch.PendingEvents, WatchBacklogBytes: s.Watch.BacklogBytes,
	}
}

func (o *observed) raftStats() metrics.RaftStats {
	log := o.log.Load()
	if log == nil {
		return metrics.RaftStats{}
	}
	s := log.Status()
	return metrics.RaftStats{
		HasLeader: s.Leader != 0, IsLeader: s.Lead, Committed: s.CommitIndex, Applied: s.AppliedIndex,
		PendingProposals: int64(s.PendingProposals), LogFailing: s.NoSpace,
	}
}

// memberStats returns the progress of all members if this member leads. The leader's own progress is the end of its
// log.
func (o *observed) memberStats() []metrics.MemberStats {
	log := o.log.Load()
	if log == nil {
		return nil
	}
	progress, last := log.Progress(), uint64(0)
	for _, p := range progress {
		last = max(last, p.Match)
	}
	var all []metrics.MemberStats
	for _, p := range progress {
		all = append(all, metrics.MemberStats{
			ID: p.ID, Lag: last - p.Match, Active: p.RecentActive, Learner: p.Learner, SnapshotPending: p.PendingSnapshot != 0,
		})
	}
	return all
}

// logEvents returns the callbacks by which the log increments its metrics. The warnings are etcd's, word for word,
// because support scripts count them.
func logEvents(m *metrics.Raft, logger *zap.Logger, heartbeat time.Duration) raftlog.Events {
	return raftlog.Events{
		LeaderChanged: func(leader, _ uint64) {
			if leader != 0 {
				m.LeaderChanges.Inc()
			}
		},
		ProposalFailed: func(error) { m.ProposalsFailed.Inc() },
		ReadIndexSlow: func() {
			m.SlowReadIndexes.Inc()
			logger.Warn("waiting for ReadIndex response took too long, retrying")
		},
		ReadIndexFailed: func(error) { m.ReadIndexesFailed.Inc() },
		HeartbeatLate: func(by time.Duration) {
			m.HeartbeatSendFailures.Inc()
			logger.Warn("leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
				zap.Duration("heartbeat-interval", heartbeat), zap.Duration("exceeded-duration", by-heartbeat),
				zap.String("cause", "keelson's heartbeats never wait for the disk, so check for a lack of CPU time or a pause of the process"))
		},
	}
}
