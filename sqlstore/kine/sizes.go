// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kine

import (
	"context"
	"database/sql"
	"fmt"
)

// Sizes passes each write's key, and the size of its value, to fn, in the order of revisions. A deletion has 0 bytes.
// The key is valid until fn returns. Errors: those of Import.
func Sizes(ctx context.Context, path string, fn func(key []byte, valueBytes int)) error {
	_, err := read(ctx, path, func(tx *sql.Tx) error {
		rows, err := tx.QueryContext(ctx,
			`SELECT name, CASE WHEN deleted THEN 0 ELSE coalesce(octet_length(value), 0) END FROM kine ORDER BY id`)
		if err != nil {
			return foreign(err)
		}
		defer func() { _ = rows.Close() }() // rows.Err has its error
		for rows.Next() {
			var key sql.RawBytes
			var valueBytes int
			if err := rows.Scan(&key, &valueBytes); err != nil {
				return fmt.Errorf("%w: %w", ErrForeignFile, err)
			}
			fn(key, valueBytes)
		}
		return foreign(rows.Err())
	})
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
