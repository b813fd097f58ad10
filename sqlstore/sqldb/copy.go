// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"keelson.io/keelson/sqlstore/sqldb/sqlite"
)

// Copy is the whole database as of one committed state: the content that the database file has after a checkpoint of
// that state, header included, without anything of deleted rows. It is read as bytes, by Read, or as rows, by Next.
type Copy struct {
	// State is that of the copy.
	State State
	// Size is how many bytes Read gives in all.
	Size int64

	copies *copies
	path   string
	late   chan struct{} // closed when the copy should end soon
	from   int64         // size of the -wal file when the copy began; guarded by copies.mu

	mu     sync.Mutex
	c      *reader      // nil: closed
	pages  *sqlite.Stmt // in order
	writes *sqlite.Stmt // of the history, in order; nil until Next
	metas  *sqlite.Stmt // the same without values; nil until NextMeta
	eraser *eraser      // nil if the file has no pointer map
	page   []byte       // at hand
	rest   []byte       // of that page
	row    Arena        // the bytes of the row that Next gave last
	sum    contentSum   // of the rows that Next has given
	given  int64        // bytes
	ending error        // what Read returns from now on; nil while there is more
	closed error        // why it was closed

	onDamage func(error)
}

const (
	selectPages  = "SELECT data FROM sqlite_dbpage('main') ORDER BY pgno"
	selectWrites = "SELECT " + rowsFrom + " ORDER BY seq"
	selectMetas  = "SELECT " + metasFrom + " ORDER BY seq"
)

// copies are the open copies of a DB. They have connections of their own, so that a slow receiver does not block
// readers.
type copies struct {
	slots chan struct{} // holds a token for each that is open
	ended chan struct{}

	mu     sync.Mutex
	open   []*Copy
	from   int64 // size of the -wal file after the last checkpoint during which none was open
	idle   bool  // none was open since the last checkpoint began
	closed bool
}

func newCopies(limit int) *copies {
	return &copies{slots: make(chan struct{}, limit), ended: make(chan struct{})}
}

// Copy opens a copy of everything that was enqueued before the call. It waits while Options.Copies copies are open.
// Writes continue, but until the copy is closed the -wal file can't be emptied and grows. The copy is ended when the
// file has grown by more than both 256 MiB and the size of the database. If copies overlap or follow each other
// closely, all of them are ended when it has grown by twice as much. Close of the DB closes the copy. Errors:
// ErrBehind, ErrClosed, ctx's, and those of the database.
func (db *DB) Copy(ctx context.Context) (*Copy, error) {
	if err := db.FlushToRead(ctx); err != nil {
		return nil, err
	}
	select {
	case db.copies.slots <- struct{}{}:
	case <-db.copies.ended:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c, err := openConn(db.opts.Path, modeUse, readerPragmas(db.opts)...)
	if err != nil {
		<-db.copies.slots
		return nil, checked(db.opts.Path, "open a copy", err)
	}
	cp := &Copy{copies: db.copies, path: db.opts.Path, late: make(chan struct{}), c: newReader(c), onDamage: db.opts.OnDamage}
	if err := cp.begin(); err != nil {
		c.Close()
		<-db.copies.slots
		return nil, checked(db.opts.Path, "begin a copy", err)
	}
	if !db.copies.add(cp, db.Stats().WALBytes) {
		return nil, errors.Join(ErrClosed, cp.Close())
	}
	return cp, nil
}

// begin opens the read transaction and reads the state that it sees.
func (cp *Copy) begin() error {
	if err := cp.c.Exec("BEGIN"); err != nil {
		return err
	}
	cp.State.Settings = map[string]Setting{}
	if err := loadState(cp.c.Conn, &cp.State); err != nil {
		return err
	}
	pages, err := cp.c.Int("PRAGMA page_count")
	if err != nil {
		return err
	}
	size, err := cp.c.Int("PRAGMA page_size")
	if err != nil {
		return err
	}
	cp.Size = pages * size
	if cp.eraser, err = newEraser(cp.c.Conn); err != nil && !errors.Is(err, errNoPointerMap) {
		return err
	}
	cp.pages, err = cp.c.Prepare(selectPages)
	return err
}

// Read fills p with the next bytes, and returns io.EOF after Size bytes. It returns ErrClosed after Close of the copy
// or of the DB, and ErrCopyTooSlow if the copy was ended. An incomplete copy never ends in io.EOF.
func (cp *Copy) Read(p []byte) (n int, err error) {
	cp.mu.Lock()
	defer cp.mu.Unlock()
	for n < len(p) && cp.ending == nil {
		if len(cp.rest) == 0 {
			cp.ending = cp.next()
		}
		copied := copy(p[n:], cp.rest)
		cp.rest = cp.rest[copied:]
		cp.given += int64(copied)
		n += copied
	}
	if n == 0 {
		return 0, cp.ending
	}
	return n, nil
}

// next reads a page. Holds mu.
func (cp *Copy) next() error {
	page, err := cp.pages.Next()
	switch {
	case err != nil:
	case page == nil && cp.given == cp.Size:
		return io.EOF
	case page == nil:
		err = fmt.Errorf("%w. Only %d of its %d bytes could be read", ErrCorrupt, cp.given, cp.Size)
	default:
		cp.page = append(cp.page[:0], page.Bytes(0)...)
		size := int64(len(cp.page))
		if size == 0 || cp.given+size > cp.Size {
			err = fmt.Errorf("%w. A page of %d bytes at offset %d does not fit a file of %d bytes", ErrCorrupt, size, cp.given, cp.Size)
		} else if cp.eraser != nil {
			_, err = cp.eraser.erase(uint32(cp.given/size)+1, cp.page)
		}
		if err == nil {
			cp.rest = cp.page
		}
	}
	return checked(cp.path, "copy", err)
}

// Next gives the next row of the history, in order of Seq, and io.EOF after the last. Its bytes are valid until the
// next call. If the rows do not have the stored sum, they end in ErrCorrupt instead. It returns ErrClosed and
// ErrCopyTooSlow as Read does.
func (cp *Copy) Next() (Row, error) {
	r, err := nextOf(cp, &cp.writes, selectWrites, cp.rowOf)
	if errors.Is(err, io.EOF) {
		err = cmp.Or(cp.checkSum(), err)
	}
	if errors.Is(err, ErrCorrupt) {
		cp.onDamage(err)
	}
	return r, err
}

// rowOf is reader.rowOf, but copies the row's bytes out of SQLite's memory. The caller uses them without mu,
// while another goroutine may close the connection.
func (cp *Copy) rowOf(c *sqlite.Row) (Row, error) {
	r, err := cp.c.rowOf(c)
	if err != nil {
		return Row{}, err
	}
	// Unlike contentSum.add, this reads few columns again, and allocates nothing for the others.
	cols := []any{r.Seq, r.Revision, r.Sub, r.Key, r.CreateRevision, r.Version, r.Lease, nil, c.Any(colTime), nil, nil, nil, nil}
	for _, i := range [...]int{colValue, colBase, colSize, colChecksum, colPieces} {
		cols[i] = c.Any(i)
	}
	cp.sum.count(tableStored, cols)
	cp.row.Reset()
	return cp.row.Clone(r), nil
}

// NextMeta is Next without the values. It counts for itself: both give all rows.
func (cp *Copy) NextMeta() (RowMeta, error) { return nextOf(cp, &cp.metas, selectMetas, metaOf) }

// nextOf returns the next row of a query, which it begins if rows is nil.
func nextOf[T any](cp *Copy, rows **sqlite.Stmt, sql string, parse func(r *sqlite.Row) (T, error)) (r T, err error) {
	cp.mu.Lock()
	defer cp.mu.Unlock()
	if cp.c == nil {
		return r, cp.closed
	}
	if *rows == nil {
		if *rows, err = cp.c.Prepare(sql); err != nil {
			return r, checked(cp.path, "copy rows", err)
		}
	}
	row, err := (*rows).Next()
	if err == nil && row == nil {
		return r, io.EOF
	}
	if err == nil {
		r, err = parse(row)
	}
	return r, checked(cp.path, "copy rows", err)
}

// Late returns a channel that is closed when the -wal file has grown by half of what ends the copy.
func (cp *Copy) Late() <-chan struct{} { return cp.late }

// Close ends the copy, at its end or before. It may be called again, and beside Read.
func (cp *Copy) Close() error {
	cp.end(ErrClosed)
	return nil
}

// end closes the copy. Read and Next then return why, unless Read has reached its end.
func (cp *Copy) end(why error) {
	cp.mu.Lock()
	defer cp.mu.Unlock()
	if cp.c == nil {
		return
	}
	cp.closed = why
	if cp.ending == nil {
		cp.ending = why
	}
	cp.c.Close()
	cp.c, cp.pages, cp.writes, cp.metas, cp.rest = nil, nil, nil, nil, nil
	cp.copies.remove(cp)
}

// add registers an open copy, and the size of the -wal file. It returns false if the DB is closed.
func (cs *copies) add(cp *Copy, wal int64) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return false
	}
	cs.idle = false
	cp.from = wal
	cs.open = append(cs.open, cp)
	return true
}

// remove frees the slot of a copy that was closed.
func (cs *copies) remove(cp *Copy) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.open = slices.DeleteFunc(cs.open, func(other *Copy) bool { return other == cp })
	<-cs.slots
}

// slow returns the copies during which the -wal file has grown by more than limit, to the size wal. What it had before
// does not count, because another process may keep the file from being emptied. Copies that leave no time for a
// checkpoint between them could still make it grow for ever. So all of them are slow once it has grown by twice the
// limit since the last checkpoint during which none was open.
func (cs *copies) slow(wal, limit int64) (slow []*Copy) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.from = min(cs.from, wal) // the file may have been emptied
	for _, cp := range cs.open {
		cp.from = min(cp.from, wal)
		if wal-cp.from > limit || wal-cs.from > 2*limit {
			slow = append(slow, cp)
		}
	}
	return slow
}

// beginCheckpoint notes whether a copy is open when a checkpoint begins.
func (cs *copies) beginCheckpoint() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.idle = len(cs.slots) == 0
}

// endCheckpoint takes the size of the -wal file after a checkpoint. If no copy was open meanwhile, copies are not the
// reason why the file is not empty, and are not charged for this size.
func (cs *copies) endCheckpoint(wal int64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.idle && len(cs.slots) == 0 { // a copy that is being opened has a slot
		cs.from = wal
	}
}

// hurry tells the copies that are slow by this limit that they are late. Writer only.
func (cs *copies) hurry(wal, limit int64) {
	for _, cp := range cs.slow(wal, limit) {
		select {
		case <-cp.late:
		default:
			close(cp.late)
		}
	}
}

// close closes all copies and prevents new ones. It waits for those that are being opened: if one of their connections
// were the last to close, SQLite would copy the -wal file into the database and remove it.
func (cs *copies) close() {
	cs.mu.Lock()
	if !cs.closed {
		close(cs.ended)
	}
	cs.closed = true
	open := slices.Clone(cs.open)
	cs.mu.Unlock()
	for _, cp := range open {
		cp.end(ErrClosed)
	}
	for range cap(cs.slots) {
		cs.slots <- struct{}{}
	}
}
