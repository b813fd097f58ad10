// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package past

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// Query selects versions.
type Query struct {
	// Key and End are the range, as in etcd's RangeRequest.
	Key, End []byte
	// From leaves out the keys of the range that are before it.
	From []byte
	// Since and Until are revisions. Versions that were current at one of them, or at a revision between them, are
	// selected. A deletion is selected if it happened after Since.
	Since, Until int64
	// Changed leaves out the versions that were current all the time from Since to Until.
	Changed bool
	// Oldest is what OldestOfRange returned before the store itself was read. Older versions may be missing in the
	// answer.
	Oldest int64
	// Withheld also selects the versions of Secrets whose content is not kept.
	Withheld bool
	// NoValues says that the caller needs no value, and the time only of deletions.
	NoValues bool
	// OnlyDeletions and OnlyLast, if one is set, select only such versions: deletions, and the versions that the store
	// still has and that were current at Until.
	OnlyDeletions, OnlyLast bool

	// ranges, unless it is nil, has the parts of the range that are selected. QueryOf sets it.
	ranges []Range
}

// ErrDeleted says that versions were deleted while they were read, or were found to be corrupt. The history then begins
// later, and the caller may read again.
var ErrDeleted = errors.New("past: versions were deleted while they were read")

// Selects says whether a version of a key in the range is selected. Its Revision, Tombstone and End count.
func (q *Query) Selects(v *Version) bool {
	isLast := !v.Tombstone && (v.End == 0 || v.End > q.Until)
	isWanted := (q.OnlyDeletions && v.Tombstone) || (q.OnlyLast && isLast)
	switch {
	case v.Revision > q.Until, (q.OnlyDeletions || q.OnlyLast) && !isWanted:
		return false
	case v.Tombstone:
		return v.Revision > q.Since
	case v.End != 0 && v.End <= q.Since:
		return false
	}
	return !q.Changed || v.Revision > q.Since || v.End != 0 && v.End <= q.Until
}

// Empty says whether no version can be selected. Such a query only asks what is known of a moment.
func (q *Query) Empty() bool { return q.Changed && q.Since >= q.Until }

// Start returns the first key that can be selected.
func (q *Query) Start() []byte {
	if len(q.End) > 0 && bytes.Compare(q.From, q.Key) > 0 {
		return q.From
	}
	return q.Key
}

// covers says whether a key is in the range.
func (q *Query) covers(key []byte) bool {
	switch {
	case q.ranges != nil:
		return q.touches(key, key)
	case len(q.End) == 0:
		return bytes.Equal(key, q.Key)
	case bytes.Equal(q.End, []byte{0}):
		return bytes.Compare(key, q.Start()) >= 0
	}
	return bytes.Compare(key, q.Start()) >= 0 && bytes.Compare(key, q.End) < 0
}

// end returns the first key after the range, nil if there is none.
func (q *Query) end() []byte {
	switch {
	case len(q.End) == 0:
		return append(bytes.Clone(q.Key), 0)
	case bytes.Equal(q.End, []byte{0}):
		return nil
	}
	return q.End
}

// Versions passes the selected versions to fn, from the oldest compaction to the newest, because the oldest are deleted
// first. A version may come twice. fn may keep the versions, and take its time. admit is called with the size of a
// block in bytes before the block is read, unless it is nil. Errors: ErrDeleted, ctx's, admit's, fn's, or an error of
// the file.
//
// Stubs come last, so that a version with its content comes before its stub.
func (s *Store) Versions(ctx context.Context, q Query, admit func(bytes int64) error, fn func(v Version) error) error {
	if q.OnlyLast && !q.OnlyDeletions {
		return nil
	}
	if !q.Withheld {
		return s.kept(ctx, &q, byAge, admit, fn)
	}
	key, err := s.Latest(ctx, &q)
	if err != nil {
		return err
	}
	named, err := s.Named(ctx, key)
	if err != nil {
		return err
	}
	if err := s.kept(ctx, &q, byAge, admit, fn); err != nil {
		return err
	}
	if err := s.withheld(ctx, &q, admit, fn); err != nil {
		return err
	}
	now, err := s.Named(ctx, key)
	if err == nil && now > max(q.Since, named) {
		return ErrDeleted
	}
	return err
}

// The orders in which blocks are read.
const (
	byAge = "run, id"
	byKey = "first_key"
)

// kept is Versions for the versions in blocks. fn may move the end of the range forward.
func (s *Store) kept(ctx context.Context, q *Query, order string, admit func(bytes int64) error, fn func(v Version) error) error {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(maxBlock))
	if err != nil {
		return err
	}
	defer decoder.Close()
	var catalogue *sql.DB // which names the blocks
	var blocks []candidate
	if err := s.read(ctx, func(db *sql.DB) (err error) {
		catalogue = db
		blocks, err = q.blocks(ctx, db, order)
		return err
	}); err != nil {
		return err
	}
	// What the store no longer had may not be here, either.
	key, err := s.Latest(ctx, q)
	if err != nil {
		return err
	}
	if oldest, err := s.OldestOfRange(ctx, key); err != nil {
		return err
	} else if oldest > max(q.Since, q.Oldest) {
		return ErrDeleted
	}
	corrupt := map[int64]error{}
	for _, b := range blocks {
		if end := q.end(); end != nil && bytes.Compare(b.first, end) >= 0 {
			continue
		}
		if admit != nil {
			if err := admit(b.unpacked); err != nil {
				return err
			}
		}
		found, err := s.versionsIn(ctx, catalogue, q, decoder, b.id)
		if errors.Is(err, errDamaged) {
			corrupt[b.id] = err // the read goes on, so that the next one does not meet further corrupt blocks
			continue
		}
		if err != nil {
			return err
		}
		for _, v := range found {
			if err := fn(v); err != nil {
				return err
			}
		}
	}
	if len(corrupt) == 0 {
		return nil
	}
	if !s.loseBlocks(ctx, corrupt) {
		return errDamaged
	}
	return ErrDeleted
}

// read runs fn with the open file, if versions are kept. Errors: those of use.
func (s *Store) read(ctx context.Context, fn func(db *sql.DB) error) error {
	_, err := s.use(ctx, "read", fn)
	return err
}

// versionsIn returns copies of the selected versions of a block, because the whole block would stay in memory
// otherwise. Errors: ErrDeleted, errDamaged, or one of the files.
func (s *Store) versionsIn(ctx context.Context, catalogue *sql.DB, q *Query, decoder *zstd.Decoder, id int64) (found []Version, _ error) {
	var data []byte
	db, err := s.use(ctx, "read", func(db *sql.DB) error {
		if db != catalogue {
			return ErrDeleted
		}
		b, err := findBlock(ctx, db, id)
		if err == nil {
			data, err = b.read(s.opts.Path)
		}
		return err
	})
	if db == nil {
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

// candidate is a block that may have selected versions.
type candidate struct {
	id       int64
	unpacked int64
	first    []byte // key; only in the order byKey
}

// selectFrom returns the statement that selects the candidates of a table. unpacked is the expression for that field.
//
// The blocks of a run are in the order of their keys. In the range are thus those whose last key is, and the next one
// if its first key is. The index finds both without a look at the others, of which there are thousands.
func (q *Query) selectFrom(table, unpacked string) string {
	hashes := "NULL" // those of a range's blocks would take memory for nothing
	if len(q.End) == 0 {
		hashes = "hashes"
	}
	// A run has versions that were replaced up to its revision.
	found := "SELECT b.id, b.run, " + unpacked + " AS unpacked, b.first_key, b.last_key, " + hashes + " AS hashes " +
		"FROM run CROSS JOIN " + table + " AS b ON b.run = run.id WHERE run.revision > ?1 AND b.oldest <= ?2"
	if q.end() == nil {
		return found + " AND last_key >= ?3"
	}
	next := "(SELECT id FROM " + table + " AS n WHERE n.run = run.id AND last_key >= ?4 ORDER BY last_key, first_key LIMIT 1)"
	return found + " AND last_key >= ?3 AND last_key < ?4 UNION ALL " + found + " AND b.id = " + next + " AND first_key < ?4"
}

// blocks returns the blocks that may have selected versions.
func (q *Query) blocks(ctx context.Context, db *sql.DB, order string) (blocks []candidate, err error) {
	// An inline block's row does not tell its size before compression.
	query := q.selectFrom("block", "unpacked") + " UNION ALL " + q.selectFrom("inline_block", fmt.Sprint("size + ", largeBlockBytes))
	args := []any{q.Since, q.Until, q.Start()}
	if end := q.end(); end != nil {
		args = append(args, end)
	}
	rows, err := db.QueryContext(ctx, "SELECT id, unpacked, first_key, last_key, hashes FROM ("+query+") ORDER BY "+order, args...)
	if err != nil {
		return nil, err
	}
	for rows.Next() {
		var b candidate
		var first, last, hashes sql.RawBytes
		if err := rows.Scan(&b.id, &b.unpacked, &first, &last, &hashes); err != nil {
			return nil, errors.Join(err, rows.Close())
		}
		if !q.touches(first, last) {
			continue
		}
		if order == byKey {
			b.first = bytes.Clone(first)
		}
		if len(q.End) > 0 || mayHave(hashes, q.Key) {
			blocks = append(blocks, b)
		}
	}
	return blocks, errors.Join(rows.Err(), rows.Close())
}

// Oldest returns the revision from which on no version of a resource is missing, of those that compactions have
// removed.
func (s *Store) Oldest(ctx context.Context, resource string) (int64, error) {
	rows, err := s.completeRows(ctx)
	return s.oldest(rows, resource), err
}

// oldest is Oldest for the result of completeRows.
func (s *Store) oldest(rows map[string]int64, resource string) int64 {
	if s.opts.Retention.Of(resource) == 0 {
		return s.lastCompaction()
	}
	return max(rows[""], rows[resource])
}

// OldestOfRange is Oldest for the range that begins with a key. In a range of several resources, those do not count
// whose versions are kept for a shorter time than most. Secrets never do, because an earlier Retention may have left
// them out: Named counts their stubs.
func (s *Store) OldestOfRange(ctx context.Context, key []byte) (int64, error) {
	rows, err := s.completeRows(ctx)
	return s.oldestOfRange(rows, key), err
}

// oldestOfRange is OldestOfRange for the result of completeRows.
func (s *Store) oldestOfRange(rows map[string]int64, key []byte) int64 {
	if !hasSeveral(key) {
		return s.oldest(rows, ResourceOfRange(key))
	}
	return latest(rows, s.countsAmongSeveral)
}

// countsAmongSeveral says whether a row of the table complete counts in a range of several resources.
func (s *Store) countsAmongSeveral(row string) bool {
	isResource := !strings.Contains(row, "/")
	return isResource && row != secrets && !s.Shorter(row)
}

// Crowded returns the resource whose history begins at OldestOfRange because the history was full or a file was
// corrupt, and the revision from which on the other resources miss no version. The resource is empty if the range has
// lost no versions before the others.
func (s *Store) Crowded(ctx context.Context, key []byte) (resource string, others int64, err error) {
	rows, err := s.completeRows(ctx)
	if err != nil {
		return "", 0, err
	}
	others = latest(rows, func(r string) bool { return s.countsAmongSeveral(r) && !s.isCrowded(rows, r) })
	isInRange := s.countsAmongSeveral
	if only := ResourceOfRange(key); !hasSeveral(key) {
		isInRange = func(r string) bool { return r == only }
	}
	oldest := others
	for _, r := range slices.Sorted(maps.Keys(rows)) {
		if rows[r] > oldest && isInRange(r) && s.isCrowded(rows, r) {
			resource, oldest = r, rows[r]
		}
	}
	return resource, others, nil
}

// isCrowded says whether a resource has lost its last versions early, and not because of their age.
func (s *Store) isCrowded(rows map[string]int64, resource string) bool {
	isEarly := isMarked(rows, resource, crowdedSuffix) || isMarked(rows, resource, corruptSuffix)
	return isEarly && s.opts.Retention.Of(resource) > 0
}

func (s *Store) lastCompaction() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.compacted
}

// completeFrom returns the revision from which on nothing is missing of the resources that count.
func (s *Store) completeFrom(ctx context.Context, counts func(resource string) bool) (int64, error) {
	rows, err := s.completeRows(ctx)
	return latest(rows, counts), err
}

// latest returns the highest revision of the rows that count. The row for all resources always does.
func latest(rows map[string]int64, counts func(resource string) bool) int64 {
	highest := rows[""]
	for resource, revision := range rows {
		if resource != "" && counts(resource) {
			highest = max(highest, revision)
		}
	}
	return highest
}

// completeRows returns the table complete, with the gaps that the file does not know.
func (s *Store) completeRows(ctx context.Context) (map[string]int64, error) {
	all := map[string]int64{"": s.lastCompaction()}
	err := s.read(ctx, func(db *sql.DB) error {
		all[""] = s.gap.unrecorded() // before the file is read, since a write may move it there
		rows, err := db.QueryContext(ctx, "SELECT resource, revision FROM complete")
		if err != nil {
			return err
		}
		for rows.Next() {
			var resource string
			var revision int64
			if err := rows.Scan(&resource, &revision); err != nil {
				return errors.Join(err, rows.Close())
			}
			all[resource] = max(all[resource], revision)
		}
		return errors.Join(rows.Err(), rows.Close())
	})
	return all, err
}
