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

type paced struct {
	file    *os.File
	waiting int // bytes
}

// Write implements io.Writer.
func (p *paced) Write(data []byte) (int, error) {
	n, err := p.file.Write(data)
	p.waiting += n
	if err != nil || p.waiting < PieceBytes {
		return n, err
	}
	p.waiting = 0
	return n, WriteBack(p.file, 0)
}
