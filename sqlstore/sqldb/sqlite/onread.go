// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlite

import (
	"sync"
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// readFunc is the method xRead of a file, see https://www.sqlite.org/c3ref/io_methods.html.
type readFunc = func(tls *libc.TLS, file, to uintptr, size int32, offset int64) int32

// observedReads has a readFunc for the address of each file of OnRead.
var observedReads sync.Map

// OnRead calls fn before each read of the database file, with the file's descriptor, which fn must not close. stop must
// be called before Close, and before the next OnRead.
func (c *Conn) OnRead(fn func(fd int, offset, size int64)) (stop func()) {
	if sqlite3.Xsqlite3_file_control(c.tls, c.db, 0, sqlite3.SQLITE_FCNTL_FILE_POINTER, c.result) != sqlite3.SQLITE_OK {
		return func() {}
	}
	address := *at[uintptr](c.result)
	file := at[sqlite3.TunixFile](address)
	original := file.FpMethod
	// All files share their methods, so this one gets a copy.
	copied := libc.Xmalloc(c.tls, libc.Tsize_t(unsafe.Sizeof(sqlite3.Tsqlite3_io_methods{})))
	if original == 0 || copied == 0 {
		return func() { libc.Xfree(c.tls, copied) }
	}
	methods := *at[sqlite3.Tsqlite3_io_methods](original)
	read := *(*readFunc)(unsafe.Pointer(&methods.FxRead))
	observedReads.Store(address, func(tls *libc.TLS, _, to uintptr, size int32, offset int64) int32 {
		fn(int(file.Fh), offset, int64(size))
		return read(tls, address, to, size, offset)
	})
	methods.FxRead = pointer(observedRead)
	*at[sqlite3.Tsqlite3_io_methods](copied) = methods
	file.FpMethod = copied
	return func() {
		file.FpMethod = original
		observedReads.Delete(address)
		libc.Xfree(c.tls, copied)
	}
}

// observedRead is the function that SQLite calls for a file of OnRead.
func observedRead(tls *libc.TLS, file, to uintptr, size int32, offset int64) int32 {
	read, _ := observedReads.Load(file)
	return read.(readFunc)(tls, file, to, size, offset)
}
