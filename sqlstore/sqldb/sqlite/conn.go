// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlite

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

func init() { sqlite3.PatchIssue199() } // on arm64, the translated code assumes a wrong page size without it

// Error is an error that SQLite has reported.
type Error struct {
	code int32
	text string
	read error // see Conn.ReadError
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("%s (%d)", e.text, e.code) }

// Unwrap returns syscall.EIO if SQLite reports corruption because the disk has failed to read a page.
func (e *Error) Unwrap() error { return e.read }

// Code returns SQLite's extended result code.
func (e *Error) Code() int { return int(e.code) }

// Conn is a connection to a database, with its prepared statements.
type Conn struct {
	tls      *libc.TLS
	db       uintptr // sqlite3*
	result   uintptr // memory for two pointers that SQLite returns
	stmts    map[string]*Stmt
	onChange func(*Change)
	change   Change      // that is reported
	until    func() bool // see EachUntil
}

const pointerSize = libc.Tsize_t(unsafe.Sizeof(uintptr(0)))

// conns are the open connections, by their address. SQLite passes it to the functions that it calls.
var conns sync.Map

func connAt(db uintptr) *Conn {
	c, _ := conns.Load(db)
	return c.(*Conn)
}

// pointer returns what translated C code takes for a pointer to the function f, which must not be a closure.
func pointer[F any](f F) uintptr { return *(*uintptr)(unsafe.Pointer(&f)) }

// Open opens the database that a URI names, see https://www.sqlite.org/uri.html.
func Open(uri string) (*Conn, error) {
	c := &Conn{tls: libc.NewTLS(), stmts: map[string]*Stmt{}}
	c.result = libc.Xcalloc(c.tls, 2, pointerSize)
	name, err := libc.CString(uri)
	if err != nil || c.result == 0 {
		err := c.failed(sqlite3.SQLITE_NOMEM)
		c.Close()
		return nil, err
	}
	defer libc.Xfree(c.tls, name)
	const flags = sqlite3.SQLITE_OPEN_READWRITE | sqlite3.SQLITE_OPEN_CREATE | sqlite3.SQLITE_OPEN_URI |
		sqlite3.SQLITE_OPEN_NOMUTEX | sqlite3.SQLITE_OPEN_EXRESCODE
	code := sqlite3.Xsqlite3_open_v2(c.tls, name, c.result, flags, 0)
	c.db = *at[uintptr](c.result) // most failures leave a connection, too
	if code != sqlite3.SQLITE_OK {
		err := c.failed(code)
		c.Close()
		return nil, err
	}
	conns.Store(c.db, c)
	return c, nil
}

// at returns the pointer to memory that Go's garbage collector does not manage.
func at[T any](address uintptr) *T { return *(**T)(unsafe.Pointer(&address)) }

// Close closes the connection. A transaction that is open is rolled back. Close may be called again.
func (c *Conn) Close() {
	if c.tls == nil {
		return
	}
	for _, s := range c.stmts {
		sqlite3.Xsqlite3_finalize(c.tls, s.handle)
		libc.Xfree(c.tls, s.memory)
	}
	conns.Delete(c.db) // another connection may get the same address as soon as this one is closed
	sqlite3.Xsqlite3_close_v2(c.tls, c.db)
	libc.Xfree(c.tls, c.result)
	c.tls.Close()
	c.tls = nil
}

// failed returns the error for a result code of the last call.
func (c *Conn) failed(code int32) error {
	text := libc.GoString(sqlite3.Xsqlite3_errstr(c.tls, code))
	if c.db != 0 && sqlite3.Xsqlite3_extended_errcode(c.tls, c.db) == code {
		text = libc.GoString(sqlite3.Xsqlite3_errmsg(c.tls, c.db)) // says more
	}
	if read := c.ReadError(); read != nil && code&0xff == sqlite3.SQLITE_CORRUPT {
		return &Error{code: code, text: text + ": " + read.Error(), read: read}
	}
	return &Error{code: code, text: text}
}

// ErrStatement says that SQLite can't make sense of a statement: it names a missing table or column, for example.
var ErrStatement = errors.New("the statement does not fit the schema")

// Prepare returns the statement for sql, which is prepared once and kept.
func (c *Conn) Prepare(sql string) (*Stmt, error) {
	if s, ok := c.stmts[sql]; ok {
		return s, nil
	}
	text, err := libc.CString(sql)
	if err != nil {
		return nil, c.failed(sqlite3.SQLITE_NOMEM)
	}
	defer libc.Xfree(c.tls, text)
	end := c.result + uintptr(pointerSize) // of the statement in the text
	code := sqlite3.Xsqlite3_prepare_v2(c.tls, c.db, text, -1, c.result, end)
	if code == sqlite3.SQLITE_ERROR {
		return nil, fmt.Errorf("prepare %q: %w: %w", sql, ErrStatement, c.failed(code))
	}
	if code != sqlite3.SQLITE_OK {
		return nil, fmt.Errorf("prepare %q: %w", sql, c.failed(code))
	}
	handle := *at[uintptr](c.result)
	if handle == 0 || int(*at[uintptr](end)-text) < len(sql) {
		sqlite3.Xsqlite3_finalize(c.tls, handle)
		return nil, fmt.Errorf("sqlite: %q is not one statement", sql)
	}
	s := &Stmt{conn: c, sql: sql, handle: handle, args: int(sqlite3.Xsqlite3_bind_parameter_count(c.tls, handle))}
	c.stmts[sql] = s
	return s, nil
}

// Exec runs a statement to its end. Its results are dropped. The arguments are nil, int64, string or []byte each.
func (c *Conn) Exec(sql string, args ...any) error {
	s, err := c.Prepare(sql)
	if err != nil {
		return err
	}
	return s.Exec(args...)
}

// Script runs several statements without arguments, up to the first that fails.
func (c *Conn) Script(sql string) error {
	text, err := libc.CString(sql)
	if err != nil {
		return c.failed(sqlite3.SQLITE_NOMEM)
	}
	defer libc.Xfree(c.tls, text)
	if code := sqlite3.Xsqlite3_exec(c.tls, c.db, text, 0, 0, 0); code != sqlite3.SQLITE_OK {
		return c.failed(code)
	}
	return nil
}

// Each runs a query and calls fn with each row. An error of fn ends the query and is returned.
func (c *Conn) Each(sql string, fn func(r *Row) error, args ...any) error {
	s, err := c.Prepare(sql)
	if err != nil {
		return err
	}
	if err := s.Start(args...); err != nil {
		return err
	}
	defer s.Reset()
	for {
		r, err := s.Next()
		if r == nil || err != nil {
			return err
		}
		if err := fn(r); err != nil {
			return err
		}
		if r.err != nil {
			return r.err
		}
	}
}

// stepsUntil is the number of steps of a query between two looks of EachUntil at its context. Most steps take far less
// than a microsecond, but in a check of the whole database, a step reads a page.
const stepsUntil = 100

// EachUntil is Each for a query that may take long to return its first row. The end of ctx ends the query.
func (c *Conn) EachUntil(ctx context.Context, sql string, fn func(r *Row) error, args ...any) error {
	c.until = func() bool { return ctx.Err() != nil }
	sqlite3.Xsqlite3_progress_handler(c.tls, c.db, stepsUntil, pointer(progress), c.db)
	defer sqlite3.Xsqlite3_progress_handler(c.tls, c.db, 0, 0, 0)
	err := c.Each(sql, fn, args...)
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// progress is the function that SQLite calls during a query of EachUntil. A result other than 0 ends the query.
func progress(_ *libc.TLS, db uintptr) int32 {
	if connAt(db).until() {
		return 1
	}
	return 0
}

// Int returns the integer in the first column of a query's only row, 0 if there is no row.
func (c *Conn) Int(sql string, args ...any) (n int64, err error) {
	err = c.Each(sql, func(r *Row) error {
		n = r.Int(0)
		return nil
	}, args...)
	return n, err
}

// PagesWritten counts the pages that the connection has written, also within a transaction whose pages exceed the
// cache. The count wraps around.
func (c *Conn) PagesWritten() uint32 {
	sqlite3.Xsqlite3_db_status(c.tls, c.db, sqlite3.SQLITE_DBSTATUS_CACHE_WRITE, c.result, c.result+uintptr(pointerSize), 0)
	return *at[uint32](c.result)
}

// Changes returns the number of rows that the last INSERT, UPDATE or DELETE has changed.
func (c *Conn) Changes() int { return int(sqlite3.Xsqlite3_changes(c.tls, c.db)) }

// Snapshot runs fn in one read transaction. Its queries cost less and see the same state.
func (c *Conn) Snapshot(fn func() error) error {
	if err := c.Exec("BEGIN"); err != nil {
		return err
	}
	err := fn()
	if end := c.Exec("COMMIT"); err == nil {
		err = end
	}
	return err
}
