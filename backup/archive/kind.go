// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
)

// kind is what the first bytes of a file say that it is. Names say nothing: tools and people choose them.
type kind string

const (
	kindUnknown kind = ""
	kindEtcd    kind = "bbolt"
	kindSQLite  kind = "SQLite"
	kindGzip    kind = "gzip"
	kindZstd    kind = "zstd"
	kindZip     kind = "zip"
	kindAge     kind = "age"
)

// signatures are the magic numbers of the kinds, and of some that can only be named in an error.
var signatures = []struct {
	kind  kind
	at    int
	magic string
}{
	{kindSQLite, 0, "SQLite format 3\x00"},
	{kindGzip, 0, "\x1f\x8b\x08"},
	{kindZstd, 0, "\x28\xb5\x2f\xfd"},
	{kindZstd, 0, "\x50\x2a\x4d\x18"}, // pzstd begins with a frame that is skipped
	{kindZip, 0, "PK\x03\x04"},
	{kindZip, 0, "PK\x05\x06"}, // without files
	{kindAge, 0, "age-encryption.org/"},
	{kindEtcd, 16, "\xed\xda\x0c\xed"},
	{"bzip2", 0, "BZh"},
	{"xz", 0, "\xfd7zXZ\x00"},
	{"lz4", 0, "\x04\x22\x4d\x18"},
	{"7z", 0, "7z\xbc\xaf\x27\x1c"},
	{"tar", 257, "ustar"},
}

// headBytes are enough for kindOf.
const headBytes = 512

func kindOf(head []byte) kind {
	for _, s := range signatures {
		if len(head) > s.at && bytes.HasPrefix(head[s.at:], []byte(s.magic)) {
			return s.kind
		}
	}
	return kindUnknown
}

// isDatabase says whether a file of the kind is read as it is.
func (k kind) isDatabase() bool { return k == kindEtcd || k == kindSQLite }

// refuse returns the error for content that is no database, and can't be unpacked here.
func refuse(head []byte) error {
	switch k := kindOf(head); {
	case len(head) == 0:
		return fmt.Errorf("%w: the file is empty", ErrDamaged)
	case k == kindUnknown:
		return errors.New("the file is neither an etcd snapshot nor a keelson database (plain, or compressed with gzip, zstd or zip). " +
			"If it is encrypted, decrypt it first. Otherwise it is the wrong file, or its beginning is corrupt")
	case k == kindAge:
		return errors.New("the file contains another file that is encrypted with age. Unpack it and pass the snapshot inside")
	default:
		return fmt.Errorf("the file contains a nested or unsupported archive (%s). Unpack it and pass the snapshot inside", k)
	}
}

// headerBytes are enough for statedSize: bbolt's second header is on its second page, and a page has up to 64 KiB.
const headerBytes = 64<<10 + headBytes

// StatedSize reads the header of a keelson database or an etcd backend file. It returns the size in bytes that the
// header states, and a reader of the whole file. Errors: those of r.
func StatedSize(r io.Reader) (size int64, whole io.Reader, err error) {
	head, err := io.ReadAll(io.LimitReader(r, headerBytes))
	return statedSize(head), io.MultiReader(bytes.NewReader(head), r), err
}

// statedSize returns the size in bytes that the header of a database states.
func statedSize(head []byte) int64 {
	if len(head) < headBytes {
		return 0
	}
	if kindOf(head) == kindSQLite {
		page := int64(binary.BigEndian.Uint16(head[16:]))
		if page == 1 {
			page = 64 << 10
		}
		return page * int64(binary.BigEndian.Uint32(head[28:]))
	}
	// bbolt writes its two headers in turns, and a file never shrinks.
	const (
		pageSizeAt = 24
		pagesAt    = 56
	)
	page := uint64(binary.LittleEndian.Uint32(head[pageSizeAt:]))
	pages := binary.LittleEndian.Uint64(head[pagesAt:])
	if second := head[min(page, uint64(len(head))):]; len(second) >= headBytes && kindOf(second) == kindEtcd {
		pages = max(pages, binary.LittleEndian.Uint64(second[pagesAt:]))
	}
	return int64(min(pages, math.MaxInt64/2/max(page, 1)) * page)
}
