// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package fsutil

import (
	"io"
	"os"
)

// PieceBytes take 4 ms on a cloud volume, and 50 ms on an SD card.
const PieceBytes = 512 << 10

// Paced returns a writer for a large file that may share its disk with the WAL. The kernel would collect many MB and
// write them all at once, while the WAL waits for a sync. This writer hands the disk one small piece at a time. The
// caller still has to sync the file.
func Paced(f *os.File) io.Writer { return &paced{file: f} }

// PacedUncached is Paced for a file that should not displace others from the page cache. It drops the pieces that the
// disk has written. The last ones stay until the caller has synced the file and called Uncache.
func PacedUncached(f *os.File) io.Writer { return &paced{file: f, uncached: true} }

type paced struct {
	file     *os.File
	uncached bool
	waiting  int // bytes
}

// Write implements io.Writer.
func (p *paced) Write(data []byte) (int, error) {
	n, err := p.file.Write(data)
	p.waiting += n
	if err != nil || p.waiting < PieceBytes {
		return n, err
	}
	p.waiting = 0
	err = WriteBack(p.file, 0)
	if p.uncached {
		Uncache(p.file)
	}
	return n, err
}
