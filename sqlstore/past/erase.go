// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"

	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/sqldb"
)

// SQLite overwrites the blocks that it deletes, but may have left a copy where it has moved one. Only a look at every
// page finds these. That reads the whole file, so it is done only when Secrets were deleted, and once after the
// start, for what a crash or an older release has left.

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
	if s.write(ctx, "delete Secrets", func(tx *sql.Tx) error { return drop(ctx, tx, secrets, "true") }) {
		s.erased.Store(false)
		s.tidy(ctx)
	}
}

// noteSecrets runs a deletion, and notes whether it has deleted Secrets.
func (s *Store) noteSecrets(ctx context.Context, tx *sql.Tx, deletion func(context.Context, *sql.Tx) error) error {
	const count = "SELECT count(*) FROM block WHERE resource = 'secrets'"
	var before, after int64
	if err := tx.QueryRowContext(ctx, count).Scan(&before); err != nil {
		return err
	}
	if err := deletion(ctx, tx); err != nil || before == 0 {
		return err
	}
	err := tx.QueryRowContext(ctx, count).Scan(&after)
	if after < before {
		s.erased.Store(false)
	}
	return err
}

// erase erases what deleted Secrets may have left in the file. If this fails, the next compaction tries again.
func (s *Store) erase(ctx context.Context) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.state.keeps() || s.erased.Load() {
		return
	}
	err := sqldb.EraseFile(ctx, s.opts.Path)
	s.erased.Store(err == nil)
	if err != nil && ctx.Err() == nil {
		s.opts.Logger.Warn("cannot erase what deleted versions have left in the history of objects", zap.Error(err))
	}
}
