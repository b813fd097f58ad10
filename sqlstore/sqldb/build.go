// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
)

// Bounds of the batches of a Builder, and of the memory of those that wait: one transaction collects while the one
// before is written.
const (
	buildRows    = 1000
	buildBytes   = 1 << 20
	buildBacklog = 2 * txBytes
)

// Builder writes to a database that no store has open.
type Builder struct {
	// Batch collects what is not a row: leases, settings, the applied index. The last batch is written when Build's
	// function returns. Rows go through Add.
	Batch *Batch

	ctx   context.Context
	db    *DB
	seq   int64
	bytes int
}

// Build makes the database at o.Path, which must not exist, and has fill write its content. When Build returns, the
// database is durable and a single file, beside its place file. After an error, its files are gone. Errors: those of
// ctx, of fill, and of the file system. Build does not wait for a full disk.
func Build(ctx context.Context, o Options, fill func(b *Builder) error) error {
	if _, err := os.Stat(o.Path); !errors.Is(err, fs.ErrNotExist) {
		return fileError(o.Path, "build", errors.Join(err, fs.ErrExist))
	}
	err := build(ctx, o, fill)
	if err != nil {
		err = errors.Join(err, removeFiles(o.Path, o.Path+"-wal", o.Path+"-shm", undoPath(o.Path), placePath(o.Path)))
	}
	return err
}

// Amend has change write to the existing database at o.Path, which no process may have open. When Amend returns, the
// database is durable and a single file. After an error, a part of the change may be in it. Errors: as for Build.
func Amend(ctx context.Context, o Options, change func(b *Builder, state *State) error) error {
	return build(ctx, o, func(b *Builder) error {
		state, err := b.db.LoadState(ctx)
		if err != nil {
			return err
		}
		b.seq, b.Batch.Revision = max(state.NextSeq-1, 0), state.Revision
		return change(b, &state)
	})
}

func build(ctx context.Context, o Options, fill func(b *Builder) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	o.OnError = func(err error) {
		if err != nil {
			cancel(err)
		}
	}
	o.BacklogBytes = cmp.Or(o.BacklogBytes, buildBacklog)
	db, err := Open(ctx, o)
	if err != nil {
		return err
	}
	// A write waits for space on the disk until the database is closed.
	closeDB := sync.OnceValue(func() error { return db.Close(ctx) })
	stop := context.AfterFunc(ctx, func() { _ = closeDB() }) // the call below returns the same error
	defer stop()
	b := &Builder{ctx: ctx, db: db, Batch: &Batch{Revision: 1}} // an empty store has revision 1
	err = fill(b)
	if err == nil {
		err = b.flush()
	}
	err = errors.Join(err, closeDB())
	if cause := context.Cause(ctx); err != nil && cause != nil {
		return fmt.Errorf("write %s: %w", o.Path, cause)
	}
	return err
}

// Add appends a row and numbers it. Rows must come in the order of their revisions. The Builder keeps the row's slices.
func (b *Builder) Add(row Row) error {
	b.seq++
	row.Seq = b.seq
	b.Batch.Rows = append(b.Batch.Rows, row)
	b.Batch.Revision = max(b.Batch.Revision, row.Revision)
	if b.bytes += len(row.Key) + len(row.Value); len(b.Batch.Rows) < buildRows && b.bytes < buildBytes {
		return nil
	}
	return b.flush()
}

// flush hands the batch to the database and begins the next batch.
func (b *Builder) flush() error {
	if err := b.ctx.Err(); err != nil {
		return err
	}
	if err := b.db.Write(b.Batch); err != nil {
		return err
	}
	b.Batch, b.bytes = &Batch{Revision: b.Batch.Revision}, 0
	return nil
}
