// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/watch"
	"keelson.io/keelson/sqlstore/wire"
)

// Bounds of the rows that are read for one page of history. The last revision of a page may exceed them.
const (
	historyPageRows  = 1000
	historyPageBytes = 4 << 20
)

// watchedStore implements watch.Store.
type watchedStore struct{ s *Store }

// View implements watch.Store.
func (w watchedStore) View() *mvcc.View { return w.s.view.Load() }

// Cached implements watch.Store.
func (w watchedStore) Cached(m *mvcc.Meta) []byte { return w.s.cache.Get(m) }

// Values implements watch.Store.
func (w watchedStore) Values(ctx context.Context, writes []mvcc.Pair) ([][]byte, error) {
	values, err := w.s.loadQuietly(ctx, writes)
	if !errors.Is(err, errRowGone) {
		return values, err
	}
	// A compaction has deleted a row, or a restore has given it another number.
	values = make([][]byte, len(writes))
	for i, write := range writes {
		if values[i], err = w.s.loadWrite(ctx, write.Key, write.Version); err != nil && !errors.Is(err, errRowGone) {
			return nil, err
		}
	}
	return values, nil
}

// Page implements watch.Store.
func (w watchedStore) Page(ctx context.Context, from watch.Position, end, room int64, wants func(key string, deleted bool) bool) (watch.Page, error) {
	var page historyPage
	err := w.s.db.use(ctx, func(db *sqldb.DB) (err error) {
		restores := w.s.view.Load().Restores
		page = historyPage{from: from.Revision, end: end, room: room, wants: wants}
		page.Next = watch.Position{Revision: end, Restores: restores}
		row := from.Row
		if row == 0 || from.Restores != restores {
			if row, err = db.SeqOfRevision(ctx, from.Revision); err != nil {
				return err
			}
		}
		seen := scanned{from: from.Revision, committed: w.s.cache.Committed()}
		err = db.Scan(ctx, row, func(r sqldb.Row) error {
			err := page.add(r)
			seen.add(&r, err == nil)
			return err
		})
		if err != nil && !errors.Is(err, errPageFull) {
			return err
		}
		if from.Revision < w.s.CompactRevision() {
			return nil // the watcher is cancelled
		}
		return w.s.checkScan(&seen, page.Next.Revision)
	})
	return page.Page, err
}

// errPageFull ends the scan of a page.
var errPageFull = errors.New("sqlstore: the page of history is full")

// historyPage is a page in the making. It covers revisions in [from, end).
type historyPage struct {
	watch.Page
	from, end int64
	room      int64 // bytes that the events may still take
	wants     func(key string, deleted bool) bool

	rows, bytes int
	last        int64 // revision of the last row
}

// add adds a row. It returns errPageFull if the row belongs to the next page.
func (p *historyPage) add(r sqldb.Row) error {
	if r.Revision >= p.end {
		return errPageFull
	}
	if r.Revision != p.last && (p.rows >= historyPageRows || p.bytes >= historyPageBytes || p.room <= 0) {
		p.Next.Revision, p.Next.Row = r.Revision, r.Seq
		return errPageFull
	}
	p.last = r.Revision
	p.rows++
	p.bytes += len(r.Key) + len(r.Value)
	if r.Revision >= p.from && p.wants(mvcc.StringOf(r.Key), r.Tombstone) {
		e := eventOf(r)
		p.Events = append(p.Events, e)
		p.room -= e.Bytes()
	}
	return nil
}

// eventOf returns the event of a row, with its value.
func eventOf(r sqldb.Row) watch.Event {
	e := watch.Event{Key: string(r.Key), Version: mvcc.Meta{
		Revision: r.Revision, Seq: r.Seq, Sub: int32(r.Sub),
		Create: r.CreateRevision, Number: r.Version, Lease: r.Lease,
	}}
	if e.Version.Exists() {
		e.Encoded = wire.AppendKeyValue(nil, keyValueOf(r))
		e.Version.Size = int32(len(e.Encoded))
	}
	return e
}
