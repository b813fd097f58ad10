// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
)

// StoreStats has the store's figures at one moment. Counts of events begin at the start of the process.
type StoreStats struct {
	// Keys is the number of keys that exist.
	Keys int64
	// Revision is the newest revision, CompactRevision that of the last compaction.
	Revision, CompactRevision int64
	// CompactedVersions counts versions of keys that compactions have removed.
	CompactedVersions int64

	// DBInUseBytes is the size of an empty database, and of all whole values. DBBytes adds the free pages.
	DBBytes, DBInUseBytes int64
	// FileBytes is the size of the file, in which similar values share their bytes.
	FileBytes int64
	// WALBytes is the size of SQLite's own write-ahead log.
	WALBytes int64
	// WALReaders is the number of other processes whose reads keep this log from being truncated.
	WALReaders int64
	// CheckpointsHeld says that a reader of the data directory holds checkpoints back.
	CheckpointsHeld bool
	// BacklogBytes and BacklogRows count what is applied in memory and not written to SQLite yet.
	BacklogBytes, BacklogRows int64
	// BacklogLimitBytes is the size of the backlog at which writes wait.
	BacklogLimitBytes int64
	// WriterFailing: writes to SQLite fail at the moment.
	WriterFailing bool
	// CommittedRows and Checkpoints count rows written to SQLite and checkpoints of its write-ahead log.
	CommittedRows, Checkpoints int64
	// PendingDeletes is the number of compacted rows that SQLite is deleting. A compaction passes them on in small
	// parts.
	PendingDeletes int64
	// Compacting: the last compaction has not deleted all of its rows yet.
	Compacting bool
	// VacuumedPages counts pages that were returned to the file system.
	VacuumedPages int64

	// CacheBytes is the memory of cached values. CacheHits and CacheMisses count reads of values from memory and from
	// SQLite.
	CacheBytes, CacheHits, CacheMisses int64
	// BaseCacheBytes is the memory of cached bases.
	BaseCacheBytes int64

	// Scrubbed is the end of the last scrub in Unix seconds, or 0. Damaged: it has found damage.
	Scrubbed int64
	Damaged  bool

	// WatchStreams and Watchers are open. SlowWatchers is the number of watchers that lag behind and read history.
	WatchStreams, Watchers, SlowWatchers int64
	// Events counts events that were passed to watch streams. PendingEvents, with WatchBacklogBytes in total, are not
	// sent yet.
	Events, PendingEvents int64
	WatchBacklogBytes     int64
}

var storeFigures = []figure[StoreStats]{
	storeGauge("etcd_debugging_mvcc_keys_total", "Keys that exist.",
		func(s StoreStats) int64 { return s.Keys }),
	storeGauge("etcd_debugging_mvcc_current_revision", "Newest revision.",
		func(s StoreStats) int64 { return s.Revision }),
	storeGauge("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.",
		func(s StoreStats) int64 { return s.CompactRevision }),
	storeCounter("etcd_debugging_mvcc_db_compaction_keys_total", "Versions of keys removed by compaction.",
		func(s StoreStats) int64 { return s.CompactedVersions }),
	storeGauge("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.",
		func(s StoreStats) int64 { return s.WatchStreams }),
	storeGauge("etcd_debugging_mvcc_watcher_total", "Watchers.",
		func(s StoreStats) int64 { return s.Watchers }),
	storeGauge("etcd_debugging_mvcc_slow_watcher_total", "Watchers that lag behind and read history.",
		func(s StoreStats) int64 { return s.SlowWatchers }),
	storeCounter("etcd_debugging_mvcc_events_total", "Events sent to watchers, once for each watcher.",
		func(s StoreStats) int64 { return s.Events }),
	storeGauge("etcd_debugging_mvcc_pending_events_total", "Events that wait to be sent.",
		func(s StoreStats) int64 { return s.PendingEvents }),
	storeGauge("etcd_mvcc_db_total_size_in_bytes", "Size of the database, with all values counted whole.",
		func(s StoreStats) int64 { return s.DBBytes }),
	storeGauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Size of the database without its free pages, with all values counted whole.",
		func(s StoreStats) int64 { return s.DBInUseBytes }),

	storeGauge("keelson_store_file_bytes", "Size of the database file, in which similar values share their bytes.",
		func(s StoreStats) int64 { return s.FileBytes }),
	storeGauge("keelson_store_wal_bytes", "Size of SQLite's write-ahead log, which checkpoints truncate.",
		func(s StoreStats) int64 { return s.WALBytes }),
	storeGauge("keelson_store_wal_readers", "Other processes whose reads keep SQLite's write-ahead log from being truncated.",
		func(s StoreStats) int64 { return s.WALReaders }),
	storeGauge("keelson_store_writer_backlog_bytes", "Bytes that are applied in memory and not written to SQLite yet.",
		func(s StoreStats) int64 { return s.BacklogBytes }),
	storeGauge("keelson_store_writer_backlog_limit_bytes", "Size of keelson_store_writer_backlog_bytes at which writes wait.",
		func(s StoreStats) int64 { return s.BacklogLimitBytes }),
	storeGauge("keelson_store_writer_backlog_rows", "Rows that are applied in memory and not written to SQLite yet.",
		func(s StoreStats) int64 { return s.BacklogRows }),
	{
		"keelson_store_writer_failing", "1 while writes to SQLite fail, 0 otherwise.", prometheus.GaugeValue,
		func(s StoreStats) float64 { return truth(s.WriterFailing) },
	},
	storeCounter("keelson_store_committed_rows_total", "Rows written to SQLite.",
		func(s StoreStats) int64 { return s.CommittedRows }),
	storeCounter("keelson_store_checkpoints_total", "Checkpoints of SQLite's write-ahead log.",
		func(s StoreStats) int64 { return s.Checkpoints }),
	storeGauge("keelson_store_pending_deletes", "Compacted rows that SQLite is deleting.",
		func(s StoreStats) int64 { return s.PendingDeletes }),
	{
		"keelson_store_compacting", "1 until the last compaction has deleted all of its rows, 0 otherwise.", prometheus.GaugeValue,
		func(s StoreStats) float64 { return truth(s.Compacting) },
	},
	storeCounter("keelson_store_vacuumed_pages_total", "Pages of the database file returned to the file system.",
		func(s StoreStats) int64 { return s.VacuumedPages }),
	storeGauge("keelson_store_cache_bytes", "Memory of cached values, in bytes.",
		func(s StoreStats) int64 { return s.CacheBytes }),
	storeCounter("keelson_store_cache_hits_total", "Values read from memory.",
		func(s StoreStats) int64 { return s.CacheHits }),
	storeCounter("keelson_store_cache_misses_total", "Values read from SQLite.",
		func(s StoreStats) int64 { return s.CacheMisses }),
	storeGauge("keelson_store_base_cache_bytes", "Memory of the cached base values, "+
		"against which similar values are stored as differences.",
		func(s StoreStats) int64 { return s.BaseCacheBytes }),
	storeGauge("keelson_store_scrub_timestamp_seconds", "Unix time at which the last scrub since startup finished "+
		"reading the whole database.",
		func(s StoreStats) int64 { return s.Scrubbed }),
	{
		"keelson_store_damaged", "1 if the last scrub found corruption in the database, 0 otherwise.", prometheus.GaugeValue,
		func(s StoreStats) float64 { return truth(s.Damaged) },
	},
	{
		"keelson_store_checkpoints_held", "1 while another process that reads the data directory holds checkpoints back, 0 otherwise.",
		prometheus.GaugeValue, func(s StoreStats) float64 { return truth(s.CheckpointsHeld) },
	},
	storeGauge("keelson_watch_backlog_bytes", "Bytes of events that wait to be sent.",
		func(s StoreStats) int64 { return s.WatchBacklogBytes }),
}

func storeGauge(name, help string, value func(StoreStats) int64) figure[StoreStats] {
	return figure[StoreStats]{name, help, prometheus.GaugeValue, func(s StoreStats) float64 { return float64(value(s)) }}
}

func storeCounter(name, help string, value func(StoreStats) int64) figure[StoreStats] {
	return figure[StoreStats]{name, help, prometheus.CounterValue, func(s StoreStats) float64 { return float64(value(s)) }}
}

// Store are the store's metrics.
type Store struct {
	// Ranges, Puts and Deletes count operations, including those in transactions. Txns counts requests of more than one
	// operation. PutBytes is the total size of all keys and values that were put.
	Ranges, Puts, Deletes, Txns prometheus.Counter
	PutBytes                    prometheus.Gauge

	// CommitDuration is the duration of SQLite's commits, in seconds.
	CommitDuration prometheus.Histogram
	// DefragDuration is the time from a request until the last free page is returned to the file system, in seconds.
	// DefragInflight is 1 during this time.
	DefragDuration prometheus.Histogram
	DefragInflight prometheus.Gauge
	// SnapshotDuration is the time to send a snapshot, in seconds.
	SnapshotDuration prometheus.Histogram
	// HashDuration and HashRevDuration are the durations of Hash and HashKV, in seconds.
	HashDuration, HashRevDuration prometheus.Histogram

	// CompactionPause is the time for which one step of a compaction blocked apply, and CompactionTotal the duration of
	// a whole compaction, both in milliseconds. LastCompaction is the end of the last compaction, in Unix seconds.
	CompactionPause, CompactionTotal prometheus.Histogram
	LastCompaction                   prometheus.Gauge

	// HistoryBytes is the size of the file with the versions of objects that are kept after compactions.
	// HistoryFailures counts the errors after which they were deleted, or not kept.
	HistoryBytes    prometheus.Gauge
	HistoryFailures prometheus.Counter
	// HistorySecretsRetention is for how many seconds that file keeps the content of Secrets.
	HistorySecretsRetention prometheus.Gauge
	// HistoryCompleteSince is the time from which on no version is missing, in Unix seconds. HistoryCrowded has a
	// series for each resource that shortens a full history, and HistoryCrowdedSince says where that resource begins.
	HistoryCompleteSince prometheus.Gauge
	HistoryCrowded       *prometheus.GaugeVec
	HistoryCrowdedSince  *prometheus.GaugeVec
}

// NewStore registers the store's metrics with reg. stats is called once a scrape.
func NewStore(reg prometheus.Registerer, stats func() StoreStats) *Store {
	register(reg, stats, storeFigures)
	f := newFactory(reg)
	return &Store{
		Ranges:   f.counter("etcd_mvcc_range_total", "Range operations."),
		Puts:     f.counter("etcd_mvcc_put_total", "Put operations."),
		Deletes:  f.counter("etcd_mvcc_delete_total", "Delete operations."),
		Txns:     f.counter("etcd_mvcc_txn_total", "Requests of more than one operation."),
		PutBytes: f.gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Total size of all keys and values that were put."),
		CommitDuration: f.histogram("etcd_disk_backend_commit_duration_seconds",
			"Duration of a commit of the database.", doubling(.001, 14)),
		DefragDuration: f.histogram("etcd_disk_backend_defrag_duration_seconds",
			"Time until a defragmentation has returned the last free page to the file system.", doubling(.1, 13)),
		DefragInflight: f.gauge("etcd_disk_defrag_inflight", "1 during a defragmentation, 0 otherwise."),
		SnapshotDuration: f.histogram("etcd_disk_backend_snapshot_duration_seconds",
			"Duration of sending a snapshot of the database.", doubling(.01, 17)),
		HashDuration: f.histogram("etcd_mvcc_hash_duration_seconds",
			"Duration of hashing the database.", doubling(.01, 15)),
		HashRevDuration: f.histogram("etcd_mvcc_hash_rev_duration_seconds",
			"Duration of hashing the keys at a revision.", doubling(.01, 15)),
		CompactionPause: f.histogram("etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
			"Time for which one step of a compaction blocked writes.", doubling(.5, 14)),
		CompactionTotal: f.histogram("etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
			"Time from a compaction's start to its end in the database.", doubling(100, 14)),
		LastCompaction: f.gauge("etcd_debugging_mvcc_db_compaction_last",
			"Unix time at which the last compaction since the start ended."),
		HistoryBytes: f.gauge("keelson_history_bytes",
			"Size of the files with the versions of objects that are kept after compactions."),
		HistoryFailures: f.counter("keelson_history_failures_total",
			"Errors after which old versions of objects were deleted, or not kept."),
		HistorySecretsRetention: f.gauge("keelson_history_secrets_retention_seconds",
			"How long the content of deleted and overwritten Secrets is kept after compactions."),
		HistoryCompleteSince: f.gauge("keelson_history_complete_since_timestamp_seconds",
			"Unix time from which the object history is complete, not counting resources with a shorter age. 0 if it is unknown."),
		HistoryCrowded: f.gauges("keelson_history_crowded",
			"1 for a resource that has lost versions early, because the object history was full.", "resource"),
		HistoryCrowdedSince: f.gauges("keelson_history_crowded_since_timestamp_seconds",
			"Unix time from which the object history has all versions of a resource that has lost versions early.", "resource"),
	}
}
