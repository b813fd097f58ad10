// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// # The sum of the keys
//
// A start reads no values, so it can check neither the checksums of rows nor the sum of the content. But every answer
// depends on what it reads: with a wrong key or a missing row in memory, an object is not found, and the member applies
// entries differently from the others. So each transaction keeps a second sum, of exactly what a start reads: the rows
// without their values and times, and the small tables.
//
// This sum is stored within settingContentSum, and only if all rows have a checksum.

// keysFormat follows the sum of the content.
const keysFormat = " keys %016x"

// smallTables are those that a start reads whole.
var smallTables = slices.DeleteFunc(slices.Clone(summed), func(table string) bool {
	return table == tableStored || table == tableBase
})

// keysOf returns what a row adds to the sum of the keys. sum is what it adds to that of the content.
func (s *contentSum) keysOf(table string, cols []any, sum uint64) uint64 {
	if table == tableBase {
		return 0
	}
	if table != tableStored {
		return sum
	}
	number := func(column int) int64 {
		n, _ := cols[column].(int64)
		return n
	}
	key, _ := cols[3].([]byte)
	value, _ := cols[colValue].([]byte)
	return uint64(s.sums.ofMeta(&RowMeta{
		Seq: number(0), Revision: number(1), Sub: number(2), Key: stringOf(key),
		CreateRevision: number(4), Version: number(5), Lease: number(6),
		Tombstone: cols[colValue] == nil, ValueSize: cmp.Or(number(colSize), int64(len(value))),
	}))
}

// checkKeys returns ErrCorrupt unless the rows that a scan has found, and the small tables that c sees, have the stored
// sum of the keys. rows is the sum of their checksummer.ofMeta.
func checkKeys(ctx context.Context, c *sqlite.Conn, rows uint64) error {
	var want contentSum
	// The plus sign has SQLite look at each row. If a corrupt name is out of order, a search could miss the sum.
	err := c.Each("SELECT value FROM setting WHERE +name = ?", func(r *sqlite.Row) error {
		text, _ := r.Any(0).(string)
		want.parse(text)
		return nil
	}, settingContentSum)
	if err != nil || !want.checksummed {
		return err
	}
	have := contentSum{keys: rows}
	if err := have.addTables(ctx, c, smallTables); err != nil {
		return err
	}
	if have.keys != want.keys {
		return fmt.Errorf("%w. Its keys, leases, members or settings do not match their checksum. %s", ErrCorrupt, seeWrongSums)
	}
	return nil
}
