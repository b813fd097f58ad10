// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"
)

// Run takes the versions that one compaction removes. It is used by one goroutine.
type Run struct {
	s        *Store
	revision int64
	previous int64 // revision of the compaction before
	id       int64 // 0 until the first write
	packer   *packer
	expiry   *expiry         // nil before the first write, and after a write has failed
	left     map[string]bool // resources whose versions are not kept; "" stands for all from now on
	recorded int             // how many of them are in the file

	began   time.Time     // the only time that the run uses, because the clock may jump during the run
	elapsed time.Duration // for which the member has run since Store.lastRun

	open       block
	blocks     []block   // complete, and not written yet
	stubs      []Version // not written yet
	waiting    int       // sum of the sizes of both
	timeBounds timeBounds
}

// block is a row of the table of the same name.
type block struct {
	resource    string
	first, last []byte
	oldest      int64
	hashes      []byte
	data        []byte
}

// size is about the space that the block takes in the file. Its first and last key count twice, because the row and the
// index have them, and a key may be as large as a request. In memory, the block takes less.
func (b *block) size() int { return 2*(len(b.first)+len(b.last)) + len(b.hashes) + len(b.data) }

// waitBytes is the size from which on a run writes its complete blocks.
const waitBytes = 1 << 20

// Begin begins the run of a compaction at a revision. It returns nil if nothing is kept. The store must have its id and
// the compaction on the disk before Finish.
func (s *Store) Begin(revision int64) *Run {
	previous, keeps := s.setCompacted(revision)
	if !keeps {
		return nil
	}
	return &Run{
		s: s, revision: revision, previous: previous, packer: newPacker(), left: map[string]bool{}, timeBounds: newTimeBounds(),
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
	if resource == "" || !r.keeps(resource) {
		return // the resource may have outgrown the history since the caller asked
	}
	if r.packer.size() > 0 && resource != r.open.resource {
		r.complete(ctx)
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

// complete compresses the open block.
func (r *Run) complete(ctx context.Context) {
	r.open.data = r.packer.pack()
	r.blocks = append(r.blocks, r.open)
	if r.waiting += r.open.size(); r.waiting >= waitBytes {
		r.write(ctx)
	}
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

// write writes the complete blocks and the stubs. A run keeps nothing more after it has failed, or if its first blocks
// were deleted with the file.
func (r *Run) write(ctx context.Context) {
	if !r.left[""] {
		if !r.transact(ctx, "add versions", func(tx *sql.Tx) error { return r.insert(ctx, tx) }) {
			r.GiveUp()
			r.expiry = nil
		}
		r.s.limitWAL(ctx)
	}
	r.blocks, r.stubs, r.waiting = nil, nil, 0
	r.timeBounds = newTimeBounds()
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
	var deleted bool
	err := tx.QueryRowContext(ctx, "SELECT NOT EXISTS (SELECT 1 FROM run WHERE id = ?)", r.id).Scan(&deleted)
	if err != nil || deleted {
		r.GiveUp()
		r.expiry = nil
		return err
	}
	unwanted := func(b block) bool { return !r.keeps(b.resource) }
	r.blocks = slices.DeleteFunc(r.blocks, unwanted) // they must not push older blocks out
	if err := r.makeRoom(ctx, tx); err != nil {
		return err
	}
	for _, b := range slices.DeleteFunc(r.blocks, unwanted) {
		r.s.lastBlock++
		_, err := tx.ExecContext(ctx, `INSERT INTO block (id, run, first_key, last_key, resource, oldest, size, hashes, data)
			VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`, r.s.lastBlock, r.id, b.first, b.last, b.resource, b.oldest, b.size(), b.hashes, b.data)
		if err != nil {
			return err
		}
	}
	if r.left[""] {
		r.stubs = nil
	}
	return errors.Join(r.writeStubs(ctx, tx), r.timeBounds.write(ctx, tx), readLastPages(ctx, tx))
}

// Finish ends the run before the compaction deletes the versions from the store. It records that they are here, and
// deletes what Retention does not keep any longer.
func (r *Run) Finish(ctx context.Context) {
	finished := r.transact(ctx, "finish a compaction", func(tx *sql.Tx) error {
		return errors.Join(setOwner(ctx, tx, r.s.owner), setThrough(ctx, tx, r.revision), r.timeBounds.write(ctx, tx))
	})
	if finished {
		r.prune(ctx)
	}
	r.s.tidy(ctx)
}

// tidy follows the deletion of versions. It returns what the writer's connection would keep until the next compaction:
// its cache, and the space of the -wal file. If this fails, the next compaction tries again.
func (s *Store) tidy(ctx context.Context) {
	s.eraseFile(ctx)
	s.checkpoint(ctx, "PRAGMA wal_checkpoint(TRUNCATE); PRAGMA shrink_memory")
	s.measure(ctx)
}

// querier is a database or a transaction.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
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
