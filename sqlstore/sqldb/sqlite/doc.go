// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package sqlite runs statements on SQLite databases.
//
// Place on the request's path: sqldb writes and reads all rows through it.
//
// SQLite itself is the C code that modernc.org/sqlite/lib has translated to Go. This package calls its C interface, see
// https://www.sqlite.org/c3ref/funclist.html. The driver modernc.org/sqlite makes an interface value of each column,
// and locks a mutex for it. Both together take as long as SQLite needs to find and decode the row.
//
// Invariants held here:
//
//   - SQLite gets no pointer to Go's memory, because a stack can move. Arguments are copied to memory of libc.
//   - What SQLite returns is copied, except where a comment says that the bytes are SQLite's.
//   - A connection has no mutex. Only one goroutine at a time may use it, its statements and their rows.
package sqlite
