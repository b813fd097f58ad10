// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlite

import (
	"syscall"

	sqlite3 "modernc.org/sqlite/lib"
)

// ReadError returns syscall.EIO if the disk has failed on the database or its -wal file, since the last call and the
// connection's last error. SQLite reports that as corruption, and only the file's errno tells the two apart.
func (c *Conn) ReadError() (err error) {
	if c.db == 0 {
		return nil
	}
	for _, which := range []int32{sqlite3.SQLITE_FCNTL_FILE_POINTER, sqlite3.SQLITE_FCNTL_JOURNAL_POINTER} {
		if sqlite3.Xsqlite3_file_control(c.tls, c.db, 0, which, c.result) != sqlite3.SQLITE_OK {
			continue
		}
		// SQLITE_FCNTL_LAST_ERRNO neither reaches the -wal file nor forgets the errno.
		file := at[sqlite3.TunixFile](*at[uintptr](c.result))
		onDisk := file.FpMethod != 0 && file.FpVfs == sqlite3.Xsqlite3_vfs_find(c.tls, 0)
		if !onDisk {
			continue
		}
		switch syscall.Errno(file.FlastErrno) {
		case syscall.EIO, syscall.ENXIO, syscall.ERANGE:
			file.FlastErrno = 0
			err = syscall.EIO
		}
	}
	return err
}
