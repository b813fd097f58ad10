// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"keelson.io/keelson/sqlstore/sqldb"
)

// database is the open database, which Restore replaces. Rows must be read within use. A call of use sees a single
// database. This database is never newer than the published view, because Restore publishes the new view before it
// admits readers.
type database struct {
	gate sync.RWMutex // held for writing while the database is replaced
	ptr  atomic.Pointer[openDatabase]
}

// openDatabase is a database with the context of long reads of it.
type openDatabase struct {
	*sqldb.DB
	ctx    context.Context
	cancel context.CancelFunc
	// abandoned is set by a Restore before it abandons the database. over is closed when the Restore has ended.
	abandoned atomic.Bool
	over      chan struct{}
}

// set makes db the open database; long reads of it end with ctx.
func (d *database) set(ctx context.Context, db *sqldb.DB) {
	o := &openDatabase{DB: db, over: make(chan struct{})}
	o.ctx, o.cancel = context.WithCancel(ctx)
	d.ptr.Store(o)
}

// use passes the database to fn. It waits while the database is being replaced. If a Restore begins while fn runs, it
// ends the waits of fn, and fn is called again from the beginning. fn must be quick and must not wait for a client.
func (d *database) use(ctx context.Context, fn func(db *sqldb.DB) error) error {
	return d.with(ctx, func(o *openDatabase) error { return fn(o.DB) })
}

// with is use for functions that also need the context of long reads.
func (d *database) with(ctx context.Context, fn func(o *openDatabase) error) error {
	for {
		o, err := d.once(fn)
		if !d.replaced(ctx, o, err) {
			return err
		}
	}
}

// replaced says whether err was caused by a Restore that has replaced the database o in the meantime. It waits for the
// Restore to end, and returns false if the Restore fails.
func (d *database) replaced(ctx context.Context, o *openDatabase, err error) bool {
	ended := errors.Is(err, sqldb.ErrClosed) || errors.Is(err, context.Canceled)
	if !ended || ctx.Err() != nil || !o.abandoned.Load() {
		return false
	}
	select {
	case <-o.over:
		return d.ptr.Load() != o
	case <-ctx.Done():
		return false
	}
}

// once is one attempt of with.
func (d *database) once(fn func(o *openDatabase) error) (*openDatabase, error) {
	d.gate.RLock()
	defer d.gate.RUnlock()
	o := d.ptr.Load()
	return o, fn(o)
}

// now returns the database without waiting. It is for callers that do not run beside Restore, and for calls that a
// closed database can answer, too.
func (d *database) now() *sqldb.DB { return d.ptr.Load().DB }

// readAll runs fn on a view of the database. fn may take long. If a Restore ends the read, fn is called again. Close
// ends it, too.
func (s *Store) readAll(ctx context.Context, fn func(ctx context.Context, v *sqldb.View) error) error {
	err := s.db.with(ctx, func(o *openDatabase) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(o.ctx, cancel)()
		return o.View(ctx, func(v *sqldb.View) error { return fn(ctx, v) })
	})
	if !errors.Is(err, context.Canceled) || ctx.Err() != nil {
		return s.noted(err)
	}
	if s.ctx.Err() != nil {
		return ErrClosed
	}
	return sqldb.ErrClosed // a Restore has failed
}

// abandon ends all operations on the database, including long reads and open snapshots, so that the database can be
// replaced soon. Interrupted callers wait until end is called.
func (d *database) abandon() (end func(), err error) {
	o := d.ptr.Load()
	o.abandoned.Store(true)
	o.cancel()
	return func() { close(o.over) }, o.Abandon()
}
