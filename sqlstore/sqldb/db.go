// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// DB is an open database. Its methods may be called from any goroutine; the order
// of Write calls is the order of commits.
type DB struct {
	opts    Options
	created bool

	readers *readerPool   // for Read, Scan and what else is quick
	lists   chan struct{} // holds a token for each Read of several rows that uses readers
	views   *readerPool   // for View
	copies  *copies

	checksummed atomic.Bool // see HasChecksums

	// Owned by the writer goroutine.
	recovered
	w                *sqlite.Conn
	pageSize         int64
	pages, freePages int64
	spare            spare
	walBytes         int64
	reserved         int64     // size of the database for which its file has space, see space.go
	lastRows         time.Time // end of the last transaction of rows
	lastDelete       time.Time // end of the last one that only deleted rows
	checkpoints      checkpointer
	changes          uint32 // count of changes after the last transaction, see guard.changes
	changesKnown     bool
	sum              contentSum
	sharer           *sharer
	erasure          erasure
	commitTook       time.Duration // of the last transaction's commit, without its changes

	rowRetry, deleteRetry, vacuumRetry, sweepRetry retry

	mu     sync.Mutex
	wakeup chan struct{} // capacity 1: wakes the writer
	room   sync.Cond     // of mu: the backlog has shrunk, the disk refuses writes, or the DB has ended

	backlog      []*queued
	backlogBytes int64
	backlogRows  int
	blocked      int    // calls of Write that wait for room
	enqueued     uint64 // batches ever enqueued
	committed    uint64 // of those, committed
	waiters      []waiter
	requests     []*request
	deletes      []*deletion
	trimState    trimState
	vacuumed     chan struct{} // closed when all free pages are returned; nil without a vacuum

	lastKept time.Time // end of the last checkpoint of a -wal file that was kept for somebody

	hurried  bool  // see StopWaiting
	closing  bool  // new batches are refused
	stopping bool  // the writer must end
	fatal    error // the error that ended the writer; never cleared
	stats    Stats
	done     chan struct{} // the writer has returned
}

// queued is a batch, its size, and when it came.
type queued struct {
	batch *Batch
	bytes int64
	at    time.Time
}

// waiter waits until the batches up to ticket are committed.
type waiter struct {
	ticket  uint64
	givesUp bool       // see FlushToRead
	ch      chan error // capacity 1; nil: committed
}

// request is a job for the writer to run on its connection.
type request struct {
	run   func() error
	aside bool       // its caller deals with a failure, which says nothing of the writer
	done  chan error // capacity 1
}

func newDB(o Options, r recovered, w *sqlite.Conn) *DB {
	o.cachedBases = new(atomic.Int64)
	db := &DB{
		opts:      o,
		recovered: r,
		w:         w,
		sharer:    newSharer(w, o),
		readers:   newReaderPool(o, o.ReadConns),
		lists:     make(chan struct{}, o.ReadConns),
		views:     newReaderPool(o, viewConns),
		copies:    newCopies(o.Copies),
		wakeup:    make(chan struct{}, 1),
		done:      make(chan struct{}),
	}
	db.room.L, db.checkpoints.db = &db.mu, db
	return db
}

// Created says that Open found no file and created one. The new file lacks everything before the beginning of the log.
func (db *DB) Created() bool { return db.created }

// Write enqueues a batch. It blocks while the backlog exceeds its bound. An error means that the batch was not
// enqueued: ErrClosed after Close, ErrBehind after StopWaiting, or the error that ended the writer.
func (db *DB) Write(b *Batch) error {
	q := &queued{batch: b, bytes: b.Size(), at: db.opts.Clock.Now()}
	db.mu.Lock()
	defer db.mu.Unlock()
	for db.backlogBytes > 0 && db.backlogBytes+q.bytes > db.opts.BacklogBytes && db.ended() == nil {
		if db.hurried && db.stats.Err != nil {
			return fmt.Errorf("%w: %w", ErrBehind, db.stats.Err)
		}
		db.blocked++ // the backlog must not wait for CommitInterval
		db.wake()
		db.room.Wait()
		db.blocked--
	}
	if err := db.ended(); err != nil {
		return err
	}
	db.backlog = append(db.backlog, q)
	db.backlogBytes += q.bytes
	db.backlogRows += len(b.Rows)
	db.enqueued++
	if len(db.backlog) == 1 || db.backlogBytes >= db.opts.txBytes || db.backlogRows >= db.opts.txRows {
		db.wake()
	}
	return nil
}

// StopWaiting has Write return ErrBehind, from now on, instead of waiting for a disk that refuses writes. It is called
// when the process is to end.
func (db *DB) StopWaiting() {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.hurried = true
	db.room.Broadcast()
}

// ended returns the reason why no batch can be enqueued any more, nil if batches can be enqueued. Holds mu.
func (db *DB) ended() error {
	if db.fatal != nil {
		return db.fatal
	}
	if db.closing {
		return ErrClosed
	}
	return nil
}

// wake makes the writer check its queues. It never blocks.
func (db *DB) wake() {
	select {
	case db.wakeup <- struct{}{}:
	default:
	}
}

// Flush returns when everything enqueued before is committed. It waits while the disk refuses writes; if ctx ends then,
// the error also holds the disk's.
func (db *DB) Flush(ctx context.Context) error { return db.flush(ctx, waiter{}) }

// FlushToRead is Flush for a caller that reads the file next. If the disk has refused writes for more than a second, it
// returns ErrBehind, with the disk's error.
func (db *DB) FlushToRead(ctx context.Context) error { return db.flush(ctx, waiter{givesUp: true}) }

func (db *DB) flush(ctx context.Context, w waiter) error {
	db.mu.Lock()
	if db.fatal != nil || db.committed == db.enqueued {
		defer db.mu.Unlock()
		return db.fatal
	}
	if db.stopping {
		defer db.mu.Unlock()
		return ErrClosed
	}
	w.ticket, w.ch = db.enqueued, make(chan error, 1)
	db.waiters = append(db.waiters, w)
	db.wake()
	db.mu.Unlock()
	return db.await(ctx, w.ch)
}

// await waits for the writer's answer.
func (db *DB) await(ctx context.Context, answer <-chan error) error {
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
	}
	if cause := db.Stats().Err; cause != nil {
		return fmt.Errorf("sqldb: %w: %w", ctx.Err(), cause)
	}
	return ctx.Err()
}

// nextRequest takes the oldest job, nil if there is no job.
func (db *DB) nextRequest() *request {
	db.mu.Lock()
	defer db.mu.Unlock()
	if len(db.requests) == 0 {
		return nil
	}
	r := db.requests[0]
	db.requests = db.requests[1:]
	return r
}

// do has the writer run a job between transactions and returns its error.
func (db *DB) do(ctx context.Context, run func() error) error { return db.ask(ctx, &request{run: run}) }

func (db *DB) ask(ctx context.Context, r *request) error {
	r.done = make(chan error, 1)
	db.mu.Lock()
	if err := db.ended(); err != nil {
		db.mu.Unlock()
		return err
	}
	db.requests = append(db.requests, r)
	db.wake()
	db.mu.Unlock()
	return db.await(ctx, r.done)
}

// Stats returns a snapshot; it takes no lock of the database.
func (db *DB) Stats() Stats {
	db.mu.Lock()
	defer db.mu.Unlock()
	s := db.stats
	s.BacklogBytes, s.BacklogRows, s.BacklogLimitBytes = db.backlogBytes, db.backlogRows, db.opts.BacklogBytes
	s.CachedBaseBytes = db.opts.cachedBases.Load()
	s.WALKept = db.walIsKept(s.WALBytes)
	if db.fatal != nil {
		s.Err = db.fatal
	}
	return s
}
