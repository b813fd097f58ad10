// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"context"
	"errors"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// RowSum is a row without its value and its time, and with the size and the CRC-32C of the value.
type RowSum struct {
	Row
	ValueSize int
	ValueSum  uint32
}

// ScanSums is Scan without values. It reads no base, because a row that has one has the checksum of its value. The row
// is valid until fn returns. fn runs within a read transaction, and must be quick. rest is called between two of them.
func (db *DB) ScanSums(ctx context.Context, from int64, rest func(context.Context) error, fn func(r *RowSum) error) error {
	var r storedRow
	for {
		err := db.readers.repeatedly(ctx, func(c *reader) error {
			rows := 0
			bytes := 0
			return c.Each("SELECT "+rowsFrom+" WHERE seq >= ? ORDER BY seq", func(row *sqlite.Row) error {
				if err := c.check(row, &r); err != nil {
					return err
				}
				if err := follows(&r.Row, from); err != nil {
					return err
				}
				read := len(r.Key) + len(r.Value)
				r.Value = nil
				r.Time = 0
				if err := fn(&r.RowSum); err != nil {
					return err
				}
				from = r.Seq + 1
				rows++
				bytes += read
				if rows >= scanPageRows || bytes >= scanPageBytes {
					return errPageFull
				}
				return nil
			}, from)
		})
		if !errors.Is(err, errPageFull) {
			return checked(db.opts.Path, "scan", err)
		}
		if err := errors.Join(ctx.Err(), rest(ctx)); err != nil {
			return err
		}
	}
}
