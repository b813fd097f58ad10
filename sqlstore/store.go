// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/watch"
	"keelson.io/keelson/sqlstore/wire"
)

// position is a position in the log.
type position struct{ index, term uint64 }

// Store is the state of one node. See the package's comment.
type Store struct {
	opts  Options
	log   *zap.Logger
	db    database
	cache *mvcc.Cache
	hub   *watch.Hub
	pins  *pins

	// ctx ends with Close. It is the context of the reads that apply makes.
	ctx    context.Context
	cancel context.CancelFunc

	view          atomic.Pointer[mvcc.View]
	stats         counters
	defragmenting atomic.Bool
	leases        *leaseSet
	cluster       clusterState
	auth          *AuthTables
	compactor     compactor
	past          *past.Store
	shortage      shortage
	scrubs        scrubs
	corruption    atomic.Pointer[error] // see Corruption

	compactHashes compactHashes

	// mu is held while the state changes: by apply, and by compaction for a slice at a time. It guards the fields
	// below.
	mu            sync.Mutex
	tree          mvcc.Tree
	rev           int64
	compactRev    int64
	restores      int
	seq           int64 // of the newest row
	applied       position
	request       pb.InternalRaftRequest // being applied; reused, with its memory
	requestMemory wire.EntryMemory
	now           int64 // the time of its writes, as in sqldb.Row
	awaited       bool  // whether somebody waits for its response
	unread        error // why its response lacks a value
	halted        error // why it, or an earlier one, can't be applied
	batch         *sqldb.Batch
	events        [][]watch.Event // of the batch, by revision
	leaseNews     []LeaseEvent
}

type counters struct {
	hits, misses atomic.Int64 // values found in memory or not
	compacted    atomic.Int64 // rows deleted by compactions
	bytes        atomic.Int64 // of the writes in the index
	replaced     atomic.Int64 // writes in the index whose key was written again
}

// HistoryPath returns the path of the old versions of objects, which package past keeps beside the database at path.
func HistoryPath(path string) string { return path + "-history" }

// Open opens or creates the store and rebuilds its index from SQLite. The caller must replay the log after Applied.
func Open(ctx context.Context, opts Options) (*Store, error) {
	opts.setDefaults()
	s := &Store{
		opts:      opts,
		log:       opts.Logger,
		pins:      &pins{limit: pinnedViews},
		leases:    newLeaseSet(),
		compactor: newCompactor(),
		scrubs:    scrubs{wake: make(chan struct{}, 1)},
		shortage:  shortage{begun: make(chan struct{})},
	}
	s.cache = mvcc.NewCache(opts.CacheBytes, s.view.Load)
	s.auth = &AuthTables{store: s}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	start := opts.DB.Clock.Now()
	if info, err := os.Stat(opts.DB.Path); err == nil {
		s.log.Info("opening the store", zap.String("path", opts.DB.Path), zap.Int64("bytes", info.Size()))
	}
	db, err := s.openDB(ctx)
	if err != nil {
		s.cancel()
		return nil, err
	}
	s.db.set(s.ctx, db)
	s.past = past.Open(ctx, past.Options{
		Path: HistoryPath(s.opts.DB.Path), Retention: s.opts.History, Clock: s.opts.DB.Clock, Logger: s.log,
		BeingCopied: s.opts.DB.BeingCopied,
		Bytes:       s.opts.Metrics.HistoryBytes, Failures: s.opts.Metrics.HistoryFailures, OnError: s.opts.OnError,
		CompleteSince: s.opts.Metrics.HistoryCompleteSince,
		Crowded:       s.opts.Metrics.HistoryCrowded, CrowdedSince: s.opts.Metrics.HistoryCrowdedSince,
	})
	s.opts.Metrics.HistorySecretsRetention.Set(s.opts.History.Of("secrets").Seconds())
	if err := s.recover(ctx, db); err != nil {
		s.cancel()
		_ = s.past.Close() // the error of recovery is the relevant one
		_ = db.Close(ctx)
		return nil, err
	}
	s.log.Info("opened the store", zap.Int("keys", s.tree.Live()), zap.Int64("revision", s.rev),
		zap.Int64("compact-revision", s.compactRev), zap.Duration("took", opts.DB.Clock.Now().Sub(start)))
	s.compactor.start(s)
	if opts.ScrubInterval > 0 || opts.SelfCheck {
		go s.scrubRegularly(s.ctx)
	}
	return s, nil
}

// openDB opens the database with the store's own options.
func (s *Store) openDB(ctx context.Context) (*sqldb.DB, error) {
	o := s.opts.DB
	o.OnCommit, o.Hurry, o.DiskShort = s.committed, s.compactor.hurries, s.shortage.lasts
	o.OnDamage = s.noteCorruption
	if !s.opts.NoCompaction {
		s.compactor.written = new(writtenRows) // another database numbers its rows differently
		o.OnRow = s.compactor.written.add
	}
	return sqldb.Open(ctx, o)
}

// logError logs an error after which the store goes on, and passes it to Options.OnError.
func (s *Store) logError(message string, err error, fields ...zap.Field) {
	s.log.WithOptions(zap.AddCallerSkip(1)).Error(message, append(fields, zap.Error(err))...)
	if s.opts.OnError != nil {
		s.opts.OnError(fmt.Errorf("%s: %w", message, err))
	}
}

// recover rebuilds the in-memory state from the database.
func (s *Store) recover(ctx context.Context, db *sqldb.DB) error {
	l, err := s.loadDB(ctx, db)
	if err != nil {
		return err
	}
	if err := s.install(l); err != nil {
		return err
	}
	s.hub = watch.NewHub(watchedStore{s}, s.rev, watch.Limits{
		RingEvents:   s.opts.EventRingEvents,
		StreamBytes:  s.opts.StreamQueueBytes,
		StreamItems:  s.opts.StreamQueueItems,
		BacklogBytes: s.opts.WatchBacklogBytes,
	})
	s.publish()
	s.recoverAuthority()
	s.resumeCompaction(ctx, l)
	s.requestChecksums()
	return nil
}

// tombstoneBytes returns the bytes that a write adds to the history at once. Only tombstones add any: a live version
// joins the history when it is replaced.
func tombstoneBytes(key string, m *mvcc.Meta) int64 {
	if m.Tombstone() {
		return int64(len(key))
	}
	return 0
}

// observe reports a write with its value. replacedSize is the size of the version before, or 0.
func (s *Store) observe(e *watch.Event, value []byte, replacedSize int32) {
	c := registry.Change{Op: registry.OpPut, Key: e.Key, NewSize: int64(e.Version.Size), History: tombstoneBytes(e.Key, &e.Version)}
	if e.Version.Tombstone() {
		c.Op = registry.OpDelete
	} else {
		c.Foreign = !registry.IsObject(value)
	}
	c.OldSize = int64(replacedSize)
	c.History += c.OldSize
	s.report(c)
}

// Close stops compaction, writes the backlog and closes the database. If ctx ends first, the backlog is dropped, as
// after a crash. A waiting Apply fails.
func (s *Store) Close(ctx context.Context) error {
	s.cancel()
	// The database must be closed first: compaction may wait for an Apply that waits for room in the writer's backlog.
	err := s.db.now().Close(ctx)
	s.compactor.stop()
	return errors.Join(err, s.past.Close())
}

// StopWaiting has Apply fail, from now on, instead of waiting for a disk that refuses writes. It is called when the
// process is to end: requests wait for Apply, and the end of the server waits for them.
func (s *Store) StopWaiting() { s.db.now().StopWaiting() }

// Persist makes everything applied before the call durable and returns the durable applied index.
func (s *Store) Persist(ctx context.Context) (applied uint64, err error) {
	err = s.db.use(ctx, func(db *sqldb.DB) error {
		applied, err = db.Persist(ctx)
		return err
	})
	return applied, err
}

// Applied returns the log position of the published state.
func (s *Store) Applied() (index, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied.index, s.applied.term
}

// Revision returns the newest readable revision.
func (s *Store) Revision() int64 { return s.view.Load().Revision }

// CompactRevision returns the revision below which nothing can be read, -1
// before the first compaction.
func (s *Store) CompactRevision() int64 { return s.view.Load().CompactRevision }

// NewWatchStream opens a stream of watchers. It must be closed by Close.
func (s *Store) NewWatchStream() *watch.Stream { return s.hub.NewStream() }

// Defragment starts to return the space of deleted rows to the file system, in the background and in slices. It does so
// again at the end of a compaction that runs.
func (s *Store) Defragment() {
	if s.compactor.unfinished() {
		s.compactor.defrag.Store(true)
		s.compactor.hurryUp()
	}
	if !s.defragmenting.CompareAndSwap(false, true) {
		return // the running vacuum returns all free pages
	}
	m, start := s.opts.Metrics, s.opts.DB.Clock.Now()
	m.DefragInflight.Set(1)
	done := s.db.now().Vacuum()
	go func() {
		<-done
		m.DefragDuration.Observe(s.opts.DB.Clock.Now().Sub(start).Seconds())
		m.DefragInflight.Set(0)
		s.defragmenting.Store(false)
	}()
}

// committed is called by the SQLite writer after each commit.
func (s *Store) committed(lastSeq int64, took time.Duration) {
	s.opts.Metrics.CommitDuration.Observe(took.Seconds())
	s.cache.SetStoreBytes(s.stats.bytes.Load())
	s.cache.Commit(lastSeq)
}
