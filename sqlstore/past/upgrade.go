// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"

	"github.com/klauspost/compress/zstd"
	"go.uber.org/zap"
)

// Version 2 of the catalogue has the blocks themselves, in the table that is now inline_block. Readers find them there
// until they have moved to files. Each step moves about a megabyte and returns its space to the file system, so the
// disk needs no room for a second copy. A step that is killed leaves only bytes that the catalogue does not name.
//
// SQLite overwrites the pages that it frees, but may leave a copy of a block in a page of the table that is still in
// use. That is why the rows move to another table: when the old table is empty, all its pages have been overwritten.

// selectInline selects the oldest blocks. Those of an unfinished run wait, because dropUnfinished would delete them.
const selectInline = `SELECT b.id, run, revision, first_key, last_key, resource, oldest, hashes, data
	FROM inline_block AS b CROSS JOIN run ON run.id = b.run WHERE revision <= (SELECT revision FROM through) ORDER BY b.id`

// Upgrade moves some blocks of an older release to files, and says whether more are left. It must not run beside a Run.
// After an error, it returns false, and the next call tries again.
func (s *Store) Upgrade(ctx context.Context) (more bool) {
	var moved bool
	ok := s.write(ctx, "move versions to files", func(tx *sql.Tx) error {
		run, revision, blocks, err := readInline(ctx, tx)
		if moved = len(blocks) > 0; err != nil || !moved {
			return err
		}
		f := newFiler(&s.opts, revision)
		if err := errors.Join(f.write(blocks), f.sync()); err != nil {
			return err
		}
		for i := range blocks {
			_, err := tx.ExecContext(ctx, "DELETE FROM inline_block WHERE id = ?", blocks[i].id)
			if err := errors.Join(err, blocks[i].insert(ctx, tx, run)); err != nil {
				return err
			}
		}
		if err := tx.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM inline_block)").Scan(&more); err != nil || more {
			return err
		}
		_, err = tx.ExecContext(ctx, "DELETE FROM inline_block") // overwrites the table's first page
		return err
	})
	if !ok || !moved {
		return false
	}
	if more {
		s.checkpoint(ctx)
		return true
	}
	s.CheckFiles(ctx)
	s.opts.Logger.Info("moved the object history of an older release to files", zap.String("path", Dir(s.opts.Path)))
	return false
}

// readInline returns the next blocks that move. They are of one run.
func readInline(ctx context.Context, tx *sql.Tx) (run, revision int64, blocks []block, err error) {
	rows, err := tx.QueryContext(ctx, selectInline)
	if err != nil {
		return 0, 0, nil, err
	}
	for size := 0; size < waitBytes && rows.Next(); {
		var b block
		var itsRun, itsRevision int64
		if err := rows.Scan(&b.id, &itsRun, &itsRevision, &b.first, &b.last, &b.resource, &b.oldest, &b.hashes, &b.data); err != nil {
			return 0, 0, nil, errors.Join(err, rows.Close())
		}
		if len(blocks) > 0 && itsRun != run {
			break
		}
		run, revision = itsRun, itsRevision
		var header zstd.Header
		if header.Decode(b.data) == nil { // else the first reader gives the block up
			b.unpacked = int64(min(header.FrameContentSize, maxBlock))
		}
		blocks = append(blocks, b)
		size += b.rowSize() + len(b.data)
	}
	return run, revision, blocks, errors.Join(rows.Err(), rows.Close())
}
