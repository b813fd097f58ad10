// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqldb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// Offsets in the first 100 bytes of a database file, see
// https://www.sqlite.org/fileformat.html. All numbers are big-endian.
const (
	headerSize       = 100
	headerMagic      = "SQLite format 3\x00"
	offPageSize      = 16 // 2 bytes, 1 stands for 65536
	offChangeCounter = 24
	offPageCount     = 28 // counts only if offValidFor equals offChangeCounter
	offFirstFree     = 32 // number of the first freelist trunk page
	offFreeCount     = 36
	offUserVersion   = 60
	offApplicationID = 68
	offValidFor      = 92
)

// checkHeader checks the file at path, open as f, before SQLite opens it. Opening would change a foreign database, and
// SQLite is slow to detect a truncated file.
func checkHeader(f io.ReaderAt, path string) error {
	var h [headerSize]byte
	if n, err := f.ReadAt(h[:], 0); errors.Is(err, io.EOF) {
		return fileError(path, "open", fmt.Errorf("%w. The file has %d bytes, which is less than a SQLite header", ErrCorrupt, n))
	} else if err != nil {
		return fileError(path, "read header", err)
	}
	if string(h[:len(headerMagic)]) != headerMagic {
		return fileError(path, "open", fmt.Errorf("%w. The file does not begin with a SQLite header", ErrCorrupt))
	}
	number := func(off int) int64 { return int64(binary.BigEndian.Uint32(h[off:])) }
	if id := number(offApplicationID); id != ApplicationID {
		return fileError(path, "open", fmt.Errorf("%w. Its application id is %#x instead of %#x, so either the file belongs to another "+
			"program or its header is corrupt", ErrForeignFile, id, ApplicationID))
	}
	if err := checkVersion(path, number(offUserVersion)); err != nil {
		return err
	}
	if wal, err := fileSize(path + "-wal"); err != nil {
		return fileError(path, "open", err)
	} else if wal > 0 {
		return nil // the rest of the file may still be complete
	}
	pageSize := int64(binary.BigEndian.Uint16(h[offPageSize:]))
	if pageSize == 1 {
		pageSize = 65536
	}
	size, err := fileSize(path)
	if err != nil {
		return fileError(path, "open", err)
	}
	want := number(offPageCount) * pageSize
	if number(offChangeCounter) == number(offValidFor) && size < want {
		return fileError(path, "open", fmt.Errorf("%w. The file was truncated to %d bytes, and should have %d",
			ErrCorrupt, size, want))
	}
	return nil
}

// checkVersion refuses the schemas that this package can't read.
func checkVersion(path string, version int64) error {
	if version > SchemaVersion {
		return fileError(path, "open", fmt.Errorf("%w (schema version %d, supported up to %d). Use the newer keelson, or roll back its "+
			"upgrade by running its 'keelsonctl migrate undo --etcd-version 3.7'. "+
			"If no newer keelson has run here, the file's header is corrupt",
			ErrNewerSchema, version, SchemaVersion))
	}
	if version < 1 {
		return fileError(path, "open", fmt.Errorf("%w. Its schema version is %d, so either the file belongs to another program or its "+
			"header is corrupt", ErrForeignFile, version))
	}
	return nil
}

// IsOlder says whether the database file at path has an older schema. Open upgrades it, and the release that wrote the
// file then refuses it. A file that does not exist or has no header is not older. This process must not have the
// database open.
func IsOlder(path string) (bool, error) { return isOlderThan(path, SchemaVersion) }

// PredatesSum says whether the database file at path is of a release that stored no sum of the rows. It is otherwise
// like IsOlder.
func PredatesSum(path string) (bool, error) { return isOlderThan(path, summedSince) }

func isOlderThan(path string, schema uint32) (bool, error) {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fileError(path, "open", err)
	}
	var version [4]byte
	_, err = f.ReadAt(version[:], offUserVersion)
	if err = errors.Join(err, f.Close()); errors.Is(err, io.EOF) {
		return false, nil
	} else if err != nil {
		return false, fileError(path, "read header", err)
	}
	return binary.BigEndian.Uint32(version[:]) < schema, nil
}

// fileSize returns 0 for a file that does not exist.
func fileSize(path string) (int64, error) {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
