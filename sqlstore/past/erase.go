// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"

	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/sqldb"
)

// SQLite overwrites the blocks that it deletes, but it may leave a copy in a page from which it moves a block. Every
// such page goes through the -wal file. So the unused bytes of the pages in that file are erased before each
// checkpoint, and the database file never gets a copy. The whole file is erased once after the start, for what a crash
// or an older release has left, and again after a write or an erasure has failed.

// walPages is the number of pages in the -wal file from which on a checkpoint is due. A sync of the raft log may wait
// until the disk has all of them, so nearly each transaction of blocks is followed by a checkpoint.
const walPages = 200

// DropUnwantedSecrets erases the Secrets that an earlier Retention has kept, if this one keeps none. It must not run
// beside a Run. If it fails, the next compaction does the work.
func (s *Store) DropUnwantedSecrets(ctx context.Context) {
	if s.opts.Retention.Of(secrets) > 0 {
		return
	}
	var some bool
	err := s.read(ctx, func(db *sql.DB) error {
		return db.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM block WHERE resource = ?)", secrets).Scan(&some)
	})
	if err != nil || !some {
		return
	}
	allSecrets := func(tx *sql.Tx, e *expiry) error {
		c := cut{resource: secrets}
		err := tx.QueryRowContext(ctx, "SELECT coalesce(max(revision), -1) FROM run").Scan(&c.revision)
		if err != nil {
			return err
		}
		return e.choose(ctx, tx, c)
	}
	if s.expire(ctx, nil, allSecrets) {
		s.tidy(ctx)
	}
}

// limitWAL makes a checkpoint if the -wal file is long. SQLite's own checkpoints would not erase the pages.
func (s *Store) limitWAL(ctx context.Context) {
	var busy, pages, copied int
	err := s.read(ctx, func(*sql.DB) error {
		return s.writer.QueryRowContext(ctx, "PRAGMA wal_checkpoint(NOOP)").Scan(&busy, &pages, &copied)
	})
	if err == nil && pages >= walPages {
		s.checkpoint(ctx, "PRAGMA wal_checkpoint(PASSIVE)")
	}
}

// checkpoint erases the pages in the -wal file, and then runs the statement that copies them to the database file.
func (s *Store) checkpoint(ctx context.Context, statement string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.state.keeps() {
		return
	}
	if sqldb.EraseWAL(ctx, s.opts.Path) != nil {
		s.erased.Store(false) // eraseFile reports the error if it lasts
	}
	_, _ = s.writer.ExecContext(ctx, statement) // the next checkpoint tries again
}

// eraseFile erases all pages of the file, if that is due. If it fails, the next compaction tries again.
func (s *Store) eraseFile(ctx context.Context) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.state.keeps() || s.erased.Load() {
		return
	}
	err := sqldb.EraseFile(ctx, s.opts.Path)
	s.erased.Store(err == nil)
	if err != nil && ctx.Err() == nil {
		s.opts.Logger.Warn("cannot erase the remains of deleted versions from the object history file", zap.Error(err))
	}
}
