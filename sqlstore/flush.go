// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"

	"keelson.io/keelson/sqlstore/sqldb"
)

// Flush returns when the rows of all applied entries are in the database, so that Stats has the file's size.
// Unlike Persist, it waits for no checkpoint.
func (s *Store) Flush(ctx context.Context) error {
	return s.db.use(ctx, func(db *sqldb.DB) error { return db.Flush(ctx) })
}
