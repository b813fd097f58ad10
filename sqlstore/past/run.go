// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"strings"
	"time"
)

// Run takes the versions that one compaction removes. It is used by one goroutine.
type Run struct {
	s        *Store
	renewals int // of the Store when the run began
	revision int64
	previous int64 // revision of the compaction before
	id       int64 // 0 until the first write
	packer   *packer
	filer    *filer
	left     map[string]bool // resources whose versions are not kept; "" stands for all from now on
	recorded int             // how many of them are in the catalogue
	unpruned int64           // size of what the run has added since it last pruned

	began   time.Time     // the only time that the run uses, because the clock may jump during the run
	elapsed time.Duration // for which the member has run since Store.lastRun

	open       block
	packed     []block   // complete, and not in a file yet
	data       []byte    // of these blocks
	filed      []block   // in a file, and not in the catalogue yet
	stubs      []Version // not in the catalogue yet
	waiting    int       // size of the rows of all these
	timeBounds timeBounds
}

const (
	// waitBytes is the size from which on a run writes blocks to their files, or rows to the catalogue.
	waitBytes = 1 << 20
	// prunesPerLimit bounds how far a large run lets the history exceed its size: by an eighth.
	prunesPerLimit = 8
)

// Begin begins the run of a compaction at a revision. It returns nil if nothing is kept. The store must have its id and
// the compaction on the disk before Finish.
func (s *Store) Begin(revision int64) *Run {
	previous, keeps := s.setCompacted(revision)
	if !keeps {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return &Run{
		s: s, renewals: s.renewals, revision: revision, previous: previous,
		packer: newPacker(), filer: newFiler(&s.opts, revision), left: map[string]bool{}, timeBounds: newTimeBounds(),
		data:  make([]byte, 0, 2*waitBytes),
		began: s.opts.Clock.Now(), elapsed: s.opts.Clock.Since(s.lastRun),
	}
}

// Resource returns the resource of a key whose versions are kept, and "" for other keys.
func (r *Run) Resource(key string) string {
	resource := ResourceOf(key)
	if r.s.opts.Retention.Of(resource) == 0 {
		if resource != "" {
			r.left[resource] = true
		}
		return ""
	}
	if !r.keeps(resource) {
		return ""
	}
	return resource
}

// keeps says whether the run still takes the versions of a resource.
func (r *Run) keeps(resource string) bool { return !r.left[""] && !r.left[resource] }

// Add adds a version of a key with this resource. Versions come in the order of their keys and revisions.
func (r *Run) Add(ctx context.Context, resource string, v *Version) {
	if resource == "" {
		return
	}
	if r.packer.size() > 0 && resource != r.open.resource {
		r.complete(ctx)
	}
	if !r.keeps(resource) {
		return // the resource may have outgrown the history since the caller asked
	}
	if r.packer.size() == 0 {
		r.open = block{resource: resource, first: v.Key, oldest: v.Revision}
	}
	if !bytes.Equal(v.Key, r.open.last) {
		r.open.hashes = appendHash(r.open.hashes, v.Key)
	}
	r.open.last = v.Key
	r.open.oldest = min(r.open.oldest, v.Revision)
	r.timeBounds.add(v.Revision, v.Time)
	if r.packer.add(v); r.packer.full() {
		r.complete(ctx)
	}
}

// GiveUp says that versions are missing since the last Flush. The run keeps nothing more.
func (r *Run) GiveUp() { r.left[""] = true }

// leave keeps nothing more of the resources that have lost this run's versions.
func (r *Run) leave(lost losses) {
	for row, revision := range lost {
		if revision >= r.revision && !strings.Contains(row, "/") {
			r.left[row] = true
		}
	}
}

// complete compresses the open block.
func (r *Run) complete(ctx context.Context) {
	start := len(r.data)
	r.open.unpacked = int64(r.packer.size())
	r.data = r.packer.pack(r.data)
	r.open.data = r.data[start:]
	r.packed = append(r.packed, r.open)
	r.waiting += r.open.rowSize()
	r.unpruned += int64(r.open.rowSize() + len(r.open.data))
	switch {
	case r.waiting >= waitBytes, r.mustPrune():
		r.write(ctx)
	case len(r.data) >= waitBytes:
		r.file(ctx)
	}
}

func (r *Run) mustPrune() bool {
	return r.unpruned > max(r.s.opts.Retention.Bytes/prunesPerLimit, waitBytes)
}

// Flush writes everything that was added, and which versions are not kept. The compaction may then remove the versions
// from the store's index.
func (r *Run) Flush(ctx context.Context) {
	if r.packer.size() > 0 {
		r.complete(ctx)
	}
	if r.waiting > 0 {
		r.write(ctx)
	}
	if len(r.left) > r.recorded { // for those who open the file with another Retention
		r.recorded = len(r.left)
		ok := r.s.write(ctx, "record what is not kept", func(tx *sql.Tx) error {
			for resource := range r.left {
				if err := complete(ctx, tx, resource, r.revision); err != nil {
					return err
				}
			}
			return nil
		})
		if !ok && ctx.Err() == nil { // else the compaction deletes nothing
			r.s.gap.note(r.revision)
		}
	}
}

// file writes the packed blocks to their files. A run keeps nothing more after it has failed, or after the history was
// deleted.
func (r *Run) file(ctx context.Context) {
	if len(r.packed) > 0 && !r.left[""] {
		r.useFiles(ctx, func() error { return r.filer.write(r.packed) })
	}
	for _, b := range r.packed {
		b.data = nil
		r.filed = append(r.filed, b)
	}
	r.packed, r.data = nil, r.data[:0]
}

// useFiles runs fn, unless the history has been deleted since the run began. Otherwise, or if fn fails, it gives up.
func (r *Run) useFiles(ctx context.Context, fn func() error) {
	ran := false
	_, err := r.s.use(ctx, "add versions", func(*sql.DB) error {
		if ran = r.renewals == r.s.renewals; !ran {
			return nil
		}
		return fn()
	})
	r.s.reportFailure(ctx, "add versions", err)
	if !ran || err != nil {
		r.GiveUp()
	}
}

// write writes the complete blocks and the stubs, so that readers find them.
func (r *Run) write(ctx context.Context) {
	r.file(ctx)
	if !r.left[""] && !r.transact(ctx, "add versions", func(tx *sql.Tx) error { return r.insert(ctx, tx) }) {
		r.GiveUp()
	}
	r.filed, r.stubs, r.waiting = nil, nil, 0
	r.timeBounds = newTimeBounds()
	if r.mustPrune() && !r.left[""] {
		r.prune(ctx)
	}
}

// transact is Store.write for a transaction that needs the run's row. The first one adds that row.
func (r *Run) transact(ctx context.Context, what string, fn func(tx *sql.Tx) error) bool {
	if r.id != 0 {
		return r.s.write(ctx, what, fn)
	}
	ok := r.s.write(ctx, what, func(tx *sql.Tx) error {
		if err := r.followJump(ctx, tx); err != nil {
			return err
		}
		row := tx.QueryRowContext(ctx, "INSERT INTO run (revision, time) VALUES (?, ?) RETURNING id", r.revision, r.began.Unix())
		if err := row.Scan(&r.id); err != nil {
			return err
		}
		return fn(tx)
	})
	if ok {
		r.s.lastRun = r.began
	} else {
		r.id = 0
	}
	return ok
}

// insert is the transaction of write.
func (r *Run) insert(ctx context.Context, tx *sql.Tx) error {
	if r.renewals != r.s.renewals {
		r.GiveUp()
		return nil
	}
	for i := range r.filed {
		if err := r.filed[i].insert(ctx, tx, r.id); err != nil {
			return err
		}
	}
	return errors.Join(r.writeStubs(ctx, tx), r.timeBounds.write(ctx, tx))
}

// Finish ends the run before the compaction deletes the versions from the store. It makes them durable, records that
// they are here, and deletes what Retention does not keep any longer.
func (r *Run) Finish(ctx context.Context) {
	r.useFiles(ctx, r.filer.sync)
	r.Flush(ctx) // records a failure
	finished := r.transact(ctx, "finish a compaction", func(tx *sql.Tx) error {
		return errors.Join(setOwner(ctx, tx, r.s.owner), setThrough(ctx, tx, r.revision), r.s.recordRetention(ctx, tx), r.timeBounds.write(ctx, tx))
	})
	if finished {
		r.prune(ctx)
		r.s.write(ctx, "delete old runs", func(tx *sql.Tx) error { return r.deleteOldRuns(ctx, tx) })
	}
	r.s.tidy(ctx)
}

// tidy follows the deletion of versions.
func (s *Store) tidy(ctx context.Context) {
	s.checkpoint(ctx)
	s.measure(ctx)
}

// checkpoint returns what the writer's connection would keep until the next compaction: its cache, and the space of the
// -wal file. If this fails, the next compaction tries again.
func (s *Store) checkpoint(ctx context.Context) {
	_ = s.read(ctx, func(*sql.DB) error {
		_, err := s.writer.ExecContext(ctx, "PRAGMA wal_checkpoint(TRUNCATE); PRAGMA shrink_memory")
		return err
	})
}

// querier is a database or a transaction.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// list appends the only column of a query's rows to out.
func list[T any](ctx context.Context, from querier, out *[]T, query string, args ...any) error {
	rows, err := from.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	for rows.Next() {
		var v T
		if err := rows.Scan(&v); err != nil {
			return errors.Join(err, rows.Close())
		}
		*out = append(*out, v)
	}
	return errors.Join(rows.Err(), rows.Close())
}
