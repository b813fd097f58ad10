// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"context"
	"database/sql"
	"errors"
)

// block is a row of the table of the same name.
type block struct {
	id          int64 // 0 for a new block
	resource    string
	first, last []byte
	oldest      int64
	hashes      []byte
	unpacked    int64
	location
	data []byte // compressed, until the block is in its file
}

// rowSize is about the space that the block takes in the catalogue. Its first and last key count twice, because the row
// and the index have them, and a key may be as large as a request.
func (b *block) rowSize() int { return 2*(len(b.first)+len(b.last)) + len(b.hashes) }

// insert adds a block that is in its file to the catalogue.
func (b *block) insert(ctx context.Context, tx *sql.Tx, run int64) error {
	_, err := tx.ExecContext(ctx, "INSERT INTO block VALUES (nullif(?, 0), ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
		b.id, run, b.first, b.last, b.resource, b.oldest, int64(b.rowSize())+b.length, b.unpacked,
		b.shared, b.position, b.length, b.crc, b.hashes)
	return err
}

// foundBlock is what a reader needs of a block's row.
type foundBlock struct {
	revision int64 // of its compaction
	resource string
	location
	isInline bool
	inline   []byte
}

const selectBlock = `SELECT revision, resource, shared, position, length, crc, 0, NULL
	FROM block JOIN run ON run.id = run WHERE block.id = ?1
	UNION ALL SELECT revision, resource, 0, 0, 0, 0, 1, data
	FROM inline_block JOIN run ON run.id = run WHERE inline_block.id = ?1`

// findBlock looks a block up. Errors: ErrDeleted, or one of the catalogue.
func findBlock(ctx context.Context, from querier, id int64) (b foundBlock, err error) {
	err = from.QueryRowContext(ctx, selectBlock, id).
		Scan(&b.revision, &b.resource, &b.shared, &b.position, &b.length, &b.crc, &b.isInline, &b.inline)
	if errors.Is(err, sql.ErrNoRows) {
		return b, ErrDeleted
	}
	return b, err
}

// read returns the compressed block. Errors: those of readBlock.
func (b *foundBlock) read(path string) ([]byte, error) {
	if b.isInline {
		return b.inline, nil
	}
	return readBlock(path, fileName(b.revision, b.resource, b.shared), b.location)
}
