// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"context"
	"database/sql"
	"errors"

	"github.com/klauspost/compress/zstd"
)

// Query selects versions.
type Query struct {
	// Key and End are the range, as in etcd's RangeRequest.
	Key, End []byte
	// Since and Until are revisions. Versions that were current at one of them, or at a revision between them, are
	// selected. A deletion is selected if it happened after Since.
	Since, Until int64
	// Changed leaves out the versions that were current all the time from Since to Until.
	Changed bool
	// Oldest is what Oldest returned before the store itself was read. Older versions may be missing in the answer.
	Oldest int64
	// Withheld also selects the versions of Secrets whose content is not kept.
	Withheld bool
}

// ErrDeleted says that versions were deleted while they were read.
var ErrDeleted = errors.New("past: versions were deleted while they were read")

// Selects says whether a version of a key in the range is selected. Its Revision, Tombstone and End count.
func (q *Query) Selects(v *Version) bool {
	switch {
	case v.Revision > q.Until:
		return false
	case v.Tombstone:
		return v.Revision > q.Since
	case v.End != 0 && v.End <= q.Since:
		return false
	}
	return !q.Changed || v.Revision > q.Since || v.End != 0 && v.End <= q.Until
}

// covers says whether a key is in the range.
func (q *Query) covers(key []byte) bool {
	switch {
	case len(q.End) == 0:
		return bytes.Equal(key, q.Key)
	case bytes.Equal(q.End, []byte{0}):
		return bytes.Compare(key, q.Key) >= 0
	}
	return bytes.Compare(key, q.Key) >= 0 && bytes.Compare(key, q.End) < 0
}

// Versions passes the selected versions to fn, from the oldest compaction to the newest, because the oldest are deleted
// first. A version may come twice. fn may keep the versions, and take its time. admit is called with the size of a
// block in bytes before the block is read, unless it is nil. Errors: ErrDeleted, ctx's, admit's, fn's, or an error of
// the file.
func (s *Store) Versions(ctx context.Context, q Query, admit func(bytes int64) error, fn func(v Version) error) error {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(maxBlock))
	if err != nil {
		return err
	}
	defer decoder.Close()
	var file *sql.DB // which has the blocks
	var blocks []int64
	if err := s.read(ctx, func(db *sql.DB) (err error) {
		file = db
		blocks, err = q.blocks(ctx, db)
		return err
	}); err != nil {
		return err
	}
	// What the store no longer had may not be here, either.
	if oldest, err := s.Oldest(ctx, ResourceOfRange(q.Key)); err != nil {
		return err
	} else if oldest > max(q.Since, q.Oldest) {
		return ErrDeleted
	}
	// readBlock runs fn unless the file was replaced.
	readBlock := func(fn func() error) error {
		replaced := true
		err := s.read(ctx, func(db *sql.DB) error {
			if replaced = db != file; replaced {
				return nil
			}
			return fn()
		})
		if err == nil && replaced {
			return ErrDeleted
		}
		return err
	}
	for _, id := range blocks {
		if admit != nil {
			var size int64
			if err := readBlock(func() (err error) {
				size, err = sizeOf(ctx, file, id)
				return err
			}); err != nil {
				return err
			}
			if err := admit(size); err != nil {
				return err
			}
		}
		var found []Version
		if err := readBlock(func() (err error) {
			found, err = q.versions(ctx, file, decoder, id)
			return err
		}); err != nil {
			return err
		}
		for _, v := range found {
			if err := fn(v); err != nil {
				return err
			}
		}
	}
	return nil
}

// read runs fn with the open file, if versions are kept. Errors: those of use.
func (s *Store) read(ctx context.Context, fn func(db *sql.DB) error) error {
	_, err := s.use(ctx, "read", fn)
	return err
}

// sizeOf returns the size of a block after decompression. Errors: ErrDeleted, or one of the file.
func sizeOf(ctx context.Context, db *sql.DB, block int64) (int64, error) {
	var start []byte
	err := db.QueryRowContext(ctx, "SELECT substr(data, 1, ?) FROM block WHERE id = ?", zstd.HeaderMaxSize, block).Scan(&start)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, ErrDeleted
	}
	var header zstd.Header
	if err == nil && header.Decode(start) != nil {
		err = errDamaged
	}
	return int64(min(header.FrameContentSize, maxBlock)), err
}

// versions returns copies of the selected versions of a block, because the whole block would stay in memory otherwise.
// Errors: ErrDeleted, or one of the file.
func (q *Query) versions(ctx context.Context, db *sql.DB, decoder *zstd.Decoder, block int64) (found []Version, err error) {
	var data []byte
	err = db.QueryRowContext(ctx, "SELECT data FROM block WHERE id = ?", block).Scan(&data)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, ErrDeleted
	}
	if err != nil {
		return nil, err
	}
	err = unpack(decoder, data, func(v Version) {
		if q.covers(v.Key) && q.Selects(&v) {
			v.Key, v.Value = bytes.Clone(v.Key), bytes.Clone(v.Value)
			found = append(found, v)
		}
	})
	return found, err
}

// blocks returns the blocks that may have selected versions, from the oldest run to the newest.
//
// The blocks of a run are in the order of their keys. In the range are thus those whose last key is, and the next one
// if its first key is. The index finds both without a look at the others, of which there are thousands.
func (q *Query) blocks(ctx context.Context, db *sql.DB) (ids []int64, err error) {
	hashes, end := "NULL", q.End // those of a range's blocks would take memory for nothing
	if len(end) == 0 {
		hashes, end = "hashes", append(bytes.Clone(q.Key), 0)
	}
	// A run has versions that were replaced up to its revision.
	found := "SELECT block.id, block.run, " + hashes + " AS hashes FROM run CROSS JOIN block ON block.run = run.id " +
		"WHERE run.revision > ?1 AND block.oldest <= ?2"
	const next = "(SELECT id FROM block WHERE block.run = run.id AND last_key >= ?4 ORDER BY last_key, first_key LIMIT 1)"
	query, args := found+" AND last_key >= ?3", []any{q.Since, q.Until, q.Key}
	if !bytes.Equal(end, []byte{0}) {
		query += " AND last_key < ?4 UNION ALL " + found + " AND block.id = " + next + " AND first_key < ?4"
		args = append(args, end)
	}
	rows, err := db.QueryContext(ctx, "SELECT id, hashes FROM ("+query+") ORDER BY run, id", args...)
	if err != nil {
		return nil, err
	}
	for rows.Next() {
		var id int64
		var hashes sql.RawBytes
		if err := rows.Scan(&id, &hashes); err != nil {
			return nil, errors.Join(err, rows.Close())
		}
		if len(q.End) > 0 || mayHave(hashes, q.Key) {
			ids = append(ids, id)
		}
	}
	return ids, errors.Join(rows.Err(), rows.Close())
}

// Oldest returns the revision from which on no version of a resource is missing, of those that compactions have
// removed.
func (s *Store) Oldest(ctx context.Context, resource string) (int64, error) {
	s.mu.RLock()
	revision := s.compacted
	s.mu.RUnlock()
	if s.opts.Retention.Of(resource) == 0 {
		return revision, nil
	}
	err := s.read(ctx, func(db *sql.DB) error {
		var oldest sql.NullInt64
		err := db.QueryRowContext(ctx, "SELECT max(revision) FROM complete WHERE resource IN ('', ?)", resource).Scan(&oldest)
		revision = max(oldest.Int64, s.gap.unrecorded())
		return err
	})
	return revision, err
}

// RevisionAt returns the newest revision of a version here that was written before a time. The time is in milliseconds
// since 1970, and rounded down to a second. The result is 0 if there is no such version.
func (s *Store) RevisionAt(ctx context.Context, time int64) (int64, error) {
	return s.moment(ctx, "SELECT revision FROM moment WHERE second < ? ORDER BY second DESC LIMIT 1", time/1000)
}

// TimeOf returns the second, in milliseconds since 1970, of the first write at or after a revision. It is 0 if no
// version here was written then.
func (s *Store) TimeOf(ctx context.Context, revision int64) (int64, error) {
	second, err := s.moment(ctx, "SELECT second FROM moment WHERE revision >= ? ORDER BY second LIMIT 1", revision)
	return second * 1000, err
}

func (s *Store) moment(ctx context.Context, query string, arg int64) (n int64, err error) {
	err = s.read(ctx, func(db *sql.DB) error {
		err := db.QueryRowContext(ctx, query, arg).Scan(&n)
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		return err
	})
	return n, err
}
