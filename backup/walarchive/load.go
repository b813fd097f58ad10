// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package walarchive

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
)

// trustedBytes is how much of a .log file is held in memory before its sum is known. Only a file with a huge request is
// larger, or one of another program.
const trustedBytes = 2 * FullBytes

// loaded is the beginning of a .log file whose bytes have the sum in its name.
type loaded struct {
	data bytes.Buffer
	size int // of the whole file
}

// load reads a .log file to its end, and keeps trustedBytes of it.
func load(part *File, stored io.Reader) (*loaded, error) {
	d := new(loaded)
	return d, copyChecked(d, part, stored)
}

// Write implements io.Writer.
func (d *loaded) Write(p []byte) (int, error) {
	room := trustedBytes - d.data.Len()
	d.data.Write(p[:min(len(p), room)])
	d.size += len(p)
	return len(p), nil
}

func (d *loaded) isWhole() bool { return d.data.Len() == d.size }

// whole returns all bytes of a .log file. It reads a large one again, from the file that holds it, which may be itself.
func (l *Log) whole(ctx context.Context, holder, part *File, d *loaded) ([]byte, error) {
	if d.isWhole() {
		return d.data.Bytes(), nil
	}
	data := bytes.NewBuffer(make([]byte, 0, d.size))
	err := l.each(ctx, holder, func(other *File, stored io.Reader) error {
		if other.Before != part.Before {
			return nil
		}
		return copyChecked(data, part, io.LimitReader(stored, int64(d.size)))
	})
	return data.Bytes(), err
}

// content returns the zstd stream of a .log file, whose bytes it has compared with the name.
func (l *Log) content(ctx context.Context, holder, part *File, stored io.Reader) (io.Reader, error) {
	if part.Encrypted && l.Unseal == nil {
		return nil, ErrSealed
	}
	d, err := load(part, stored)
	if err != nil {
		return nil, err
	}
	if !d.isWhole() { // anything can be given a name with its sum
		if err := l.checkHead(part, d.data.Bytes()); err != nil {
			return nil, err
		}
	}
	data, err := l.whole(ctx, holder, part, d)
	if err != nil {
		return nil, err
	}
	return l.decrypt(part, data)
}

// checkHead returns an error unless some bytes are the beginning of a .log file.
func (l *Log) checkHead(f *File, beginning []byte) error {
	content, err := l.decrypt(f, beginning)
	if err != nil {
		return err
	}
	return afterHead(f, content, func(*bufio.Reader) error { return nil })
}

// decrypt returns the zstd stream in the bytes of a .log file.
func (l *Log) decrypt(f *File, data []byte) (io.Reader, error) {
	if !f.Encrypted {
		return bytes.NewReader(data), nil
	}
	plain, err := l.Unseal(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f, err)
	}
	return plain, nil
}
