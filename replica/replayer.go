// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"cmp"
	"context"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"keelson.io/keelson/raftlog"
	"keelson.io/keelson/sqlstore"
)

const (
	// batchEntries and batchBytes bound what is applied at once.
	batchEntries = 1024
	batchBytes   = 1 << 20
	// lagEntries bounds the entries that are applied while a compaction has not ended, and with them the versions in
	// memory. To wait for each compaction would cost a pass over the store, even if there are thousands.
	lagEntries = 50_000
)

// ReplayOptions of a Replayer.
type ReplayOptions struct {
	// Store has the path of the store, and the settings of its cluster. OpenReplayer sets OnError and DB.OnError.
	Store sqlstore.Options
	// MaxLearners is as in Options. It must be that of the cluster whose entries are replayed.
	MaxLearners int
	// IgnoreNonFatalErrors lets the replay go on after the errors of sqlstore.Options.OnError, as a member does. It
	// needs Store.NoCompaction, because a failed compaction never ends.
	IgnoreNonFatalErrors bool
	// Check is called after each batch, and after each wait for compactions. Its error is returned. It may be nil.
	Check func(*sqlstore.Store) error
}

// Replayer applies entries to a store, in batches. One goroutine uses it.
type Replayer struct {
	store   *sqlstore.Store
	machine *StateMachine
	check   func(*sqlstore.Store) error
	observe func(raftlog.Entry, *sqlstore.Outcome)
	// failed ends with the first error of the store's own goroutines, which is its cause.
	failed context.Context

	applied uint64
	batch   []raftlog.Entry
	bytes   int // of the batch

	// compacts says that the store is known to carry out the compactions that the entries order.
	compacts bool
	// oldest and newest are closed when the first and the last unfinished compaction end.
	oldest, newest <-chan struct{}
	lag            int // entries since oldest was ordered
}

// OpenReplayer opens a store for a replay, which continues after the last entry that the store has.
func OpenReplayer(ctx context.Context, o ReplayOptions) (*Replayer, error) {
	failed, fail := context.WithCancelCause(context.Background())
	onError := func(err error) {
		if err != nil { // nil says that the disk works again
			fail(err)
		}
	}
	o.Store.DB.OnError = onError
	if !o.IgnoreNonFatalErrors {
		o.Store.OnError = onError
	}
	store, err := sqlstore.Open(ctx, o.Store)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(failed, store.StopWaiting)
	applied, _ := store.Applied()
	return &Replayer{
		store:    store,
		machine:  New(store, Options{MaxLearners: o.MaxLearners}),
		check:    o.Check,
		failed:   failed,
		compacts: !o.Store.NoCompaction,
		applied:  applied,
	}, nil
}

// Store returns the store. It lacks the pending entries, and only the Replayer may apply entries to it.
func (r *Replayer) Store() *sqlstore.Store { return r.store }

// Observe passes each further request to fn once it is applied, with its outcome.
func (r *Replayer) Observe(fn func(raftlog.Entry, *sqlstore.Outcome)) { r.observe = fn }

// Applied returns the index of the last entry that the store has.
func (r *Replayer) Applied() uint64 { return r.applied }

// Pending returns the number of entries that were added, and that the store does not have yet.
func (r *Replayer) Pending() int { return len(r.batch) }

// Err returns the first error of the store's own goroutines, or nil.
func (r *Replayer) Err() error { return context.Cause(r.failed) }

// Add takes the next entry. A change of membership is applied at once, and other entries when their batch is full.
func (r *Replayer) Add(ctx context.Context, e *raftpb.Entry) error {
	switch e.GetType() {
	case raftpb.EntryNormal:
		r.batch = append(r.batch, raftlog.Entry{Index: e.GetIndex(), Term: e.GetTerm(), Data: e.GetData()})
		r.bytes += len(e.GetData())
		if len(r.batch) < batchEntries && r.bytes < batchBytes {
			return nil
		}
		return r.Flush(ctx)
	case raftpb.EntryConfChange:
		if err := r.Flush(ctx); err != nil {
			return err
		}
		if err := r.machine.replayConfChange(e); err != nil {
			return cmp.Or(r.Err(), err)
		}
		r.applied = e.GetIndex()
		return nil
	default:
		return fmt.Errorf("can't replay entry %d, because it has the type %s, which neither etcd nor keelson writes", e.GetIndex(), e.GetType())
	}
}

// Flush applies the pending entries. It waits for compactions that lag too far behind.
func (r *Replayer) Flush(ctx context.Context) error {
	if len(r.batch) == 0 {
		return r.Err()
	}
	results, err := r.machine.Apply(r.batch, func(uint64) bool { return false })
	if err != nil {
		return cmp.Or(r.Err(), err)
	}
	r.applied = r.batch[len(r.batch)-1].Index
	if r.observe != nil {
		for i, e := range r.batch {
			r.observe(e, results[i].Value.(*sqlstore.Outcome))
		}
	}
	clear(r.batch) // release the payloads
	r.batch = r.batch[:0]
	r.bytes = 0
	if r.compacts {
		r.trackCompactions(results)
	}
	if r.lag > lagEntries {
		return r.AwaitCompactions(ctx)
	}
	return r.verify()
}

// trackCompactions notes the compactions that a batch has ordered, and how far the oldest unfinished one lags behind.
func (r *Replayer) trackCompactions(results []raftlog.Result) {
	r.lag += len(results)
	select {
	case <-r.oldest:
		r.oldest = r.newest
		r.lag = 0
	default:
	}
	for _, result := range results {
		if c, ok := result.Value.(*sqlstore.Outcome).Response.(*sqlstore.CompactionResult); ok {
			r.newest = c.Done
		}
	}
	if r.oldest == nil {
		r.oldest = r.newest
		r.lag = 0
	}
}

// AwaitCompactions waits for the compactions of all applied entries.
func (r *Replayer) AwaitCompactions(ctx context.Context) error {
	if r.newest != nil {
		select {
		case <-r.newest:
		case <-r.failed.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r.oldest = nil
	r.newest = nil
	r.lag = 0
	return r.verify()
}

// verify returns the error of the store's goroutines, or else that of Options.Check.
func (r *Replayer) verify() error {
	if err := r.Err(); err != nil {
		return err
	}
	if r.check == nil {
		return nil
	}
	return r.check(r.store)
}

// Persist waits for compactions, and makes the applied entries durable.
func (r *Replayer) Persist(ctx context.Context) error {
	if err := r.AwaitCompactions(ctx); err != nil {
		return err
	}
	ctx, release := r.untilFailure(ctx)
	defer release()
	_, err := r.store.Persist(ctx)
	return cmp.Or(r.Err(), err)
}

// Close closes the store, and drops the pending entries. If ctx has ended, applied entries may be missing, too.
func (r *Replayer) Close(ctx context.Context) error {
	ctx, release := r.untilFailure(ctx)
	defer release()
	err := r.store.Close(ctx)
	return cmp.Or(r.Err(), err)
}

// untilFailure returns a context that also ends with the first error of the store's goroutines.
func (r *Replayer) untilFailure(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(r.failed, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
