// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"go.etcd.io/bbolt"

	"keelson.io/keelson/internal/space"
	"keelson.io/keelson/sqlstore/sqldb"
)

// ErrDiskFull says that a file does not fit on its file system.
var ErrDiskFull = errors.New("backend: not enough disk space for the file")

// reserveBytes is the free space that Save leaves on the file system, because the log needs space to accept writes.
const reserveBytes = space.DefaultReserve

// saveBytes is the part of a file that is written at a time.
const saveBytes = 8 << 20

// readBytes is the size of the buffer between a copy and the file that is written: a page of the copy.
const readBytes = 16 << 10

// SpareBytes is the free space that Save needs beyond the size of the file.
const SpareBytes = reserveBytes + saveBytes

// MaxKeyBytes is the size of the longest key that a bbolt bucket can have. The names of users and roles are such keys,
// but the keys that clients put are not. An etcd crashes when it applies an entry that adds a longer name.
const MaxKeyBytes = bbolt.MaxKeySize

// File is a backend file that exists only while it is read: each Read makes the next pages from the copy's rows.
type File struct {
	// Size is the file's length in bytes.
	Size int64
	// StorageVersion is etcd's version of the schema. It is empty if the cluster's version is unknown or below 3.6.
	StorageVersion string

	copy    *sqldb.Copy
	made    pages
	unread  []byte // the part of made that was not read yet
	err     error  // what Read returns after that
	history tree
	newest  sqldb.RowMeta // the row that was added last
	row     []byte        // reused
	buckets pairs         // the pages of their roots, by name
	others  pairs         // the content of all buckets but the history, sorted
	onRow   func(sqldb.Row) error
}

// Open returns the backend file of a copy. The copy must stay open, and its rows unread, until the file has been read.
// Open reads the sizes of all rows, because the first page says how many pages follow. Errors: that of ctx, and those
// of the copy.
func Open(ctx context.Context, cp *sqldb.Copy) (*File, error) {
	others, err := pairsOf(&cp.State)
	if err != nil {
		return nil, err
	}
	others.sort()
	f := &File{copy: cp, made: pages{next: metaPages}, others: others}
	if err := f.addBuckets(); err != nil {
		return nil, err
	}
	f.history = newTree(&f.made)
	total, err := f.measure(ctx)
	if err != nil {
		return nil, err
	}
	f.Size = int64(total) * pageBytes
	f.unread = append(meta(total), f.made.bytes...)
	return f, nil
}

// addBuckets adds all buckets except for the history.
func (f *File) addBuckets() error {
	for _, bucket := range allBuckets {
		if bucket == keyBucket {
			continue
		}
		t := newTree(&f.made)
		for _, p := range f.others {
			if p.bucket != bucket {
				continue
			}
			if len(p.key) == 0 || len(p.key) > MaxKeyBytes {
				return fmt.Errorf("backend: bucket %s can't have a key of %d bytes", bucket, len(p.key))
			}
			t.put(p, 0)
			if bucket == metaBucket && string(p.key) == storageVersionKey {
				f.StorageVersion = string(p.value)
			}
		}
		f.buckets.add("", bucket, bucketValue(t.finish()))
	}
	return nil
}

// measure returns the number of pages that the file will have.
func (f *File) measure(ctx context.Context) (uint64, error) {
	p := pages{next: f.made.next}
	t := newTree(&p)
	t.measured = true
	for {
		r, err := f.copy.NextMeta()
		if errors.Is(err, io.EOF) {
			t.finish()
			return p.next + 1, nil // the last page is the root of the tree of buckets
		}
		if err := errors.Join(ctx.Err(), err); err != nil {
			return 0, err
		}
		t.add(0, element{key: sizeKey(&r), value: SizeValue(&r)})
	}
}

// Read implements io.Reader. It fills p, and returns the errors of the copy.
func (f *File) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(f.unread) == 0 {
			if f.err != nil {
				break
			}
			f.made.bytes = f.made.bytes[:0]
			f.err = f.more()
			f.unread = f.made.bytes
		}
		copied := copy(p[n:], f.unread)
		f.unread = f.unread[copied:]
		n += copied
	}
	if n == 0 && len(f.unread) == 0 {
		return 0, f.err
	}
	return n, nil
}

// more makes at least one page, and returns io.EOF after the last.
func (f *File) more() error {
	for len(f.made.bytes) == 0 {
		r, err := f.copy.Next()
		if errors.Is(err, io.EOF) {
			return f.finish()
		}
		if err != nil {
			return err
		}
		if r.Revision < f.newest.Revision || r.Revision == f.newest.Revision && r.Sub <= f.newest.Sub {
			return fmt.Errorf("backend: %w: revision %d follows %d", sqldb.ErrCorrupt, r.Revision, f.newest.Revision)
		}
		f.newest.Revision, f.newest.Sub = r.Revision, r.Sub
		f.row = AppendKey(f.row[:0], &r)
		key := len(f.row)
		f.row = AppendValue(f.row, &r)
		p := pair{key: f.row[:key], value: f.row[key:]}
		if err := f.report(p); err != nil {
			return err
		}
		f.history.put(p, 0)
	}
	return nil
}

// finish makes the last pages.
func (f *File) finish() error {
	f.buckets.add("", keyBucket, bucketValue(f.history.finish()))
	f.buckets.sort()
	root := newTree(&f.made)
	for _, b := range f.buckets {
		root.put(b, bucketElement)
	}
	root.finish()
	if size := int64(f.made.next) * pageBytes; size != f.Size {
		return fmt.Errorf("backend: the file has %d bytes instead of %d", size, f.Size)
	}
	return io.EOF
}

// Save writes the backend file of a copy to path. It replaces a file there, but refuses a symbolic link. The file is
// durable when Save returns, and removed after an error. A crash leaves a part of it, so path must be a temporary name.
// Errors: those of Open, ErrDiskFull, and those of the file system.
func Save(ctx context.Context, cp *sqldb.Copy, path string) error {
	content, err := Open(ctx, cp)
	if err != nil {
		return err
	}
	// If root saves in the directory of another user, a link there may lead to any file of root's.
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return noSpace(fmt.Errorf("backend: %w", err))
	}
	rest := bufio.NewReaderSize(content, readBytes)
	for err == nil {
		if _, err = writePart(f, io.Discard, rest, content.Size, reserveBytes); err == nil || errors.Is(err, io.EOF) {
			err = cmp.Or(f.Sync(), ctx.Err(), err)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err = errors.Join(noSpace(err), f.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// writePart writes the next part of a file of total bytes to out, and returns its size, and io.EOF after the last part.
// It leaves reserve bytes of the file system free. After an error, the rest can still be read. The caller syncs each
// part: the kernel would collect many, and write them all at once while others wait for a sync. sum gets the bytes
// that out has taken.
func writePart(out *os.File, sum io.Writer, rest *bufio.Reader, total int64, reserve uint64) (size int64, err error) {
	if err := checkSpace(out, total, reserve); err != nil {
		return 0, err
	}
	for size < saveBytes {
		if _, err := rest.Peek(1); err != nil {
			return size, err
		}
		next, _ := rest.Peek(rest.Buffered()) // it is there
		n, err := out.Write(next)
		_, _ = sum.Write(next[:n]) // a hash never fails
		_, _ = rest.Discard(n)
		size += int64(n)
		if err != nil {
			return size, fmt.Errorf("backend: %w", err)
		}
	}
	return size, nil
}

// checkSpace returns an error if another part of a file of total bytes would take from the reserve.
func checkSpace(out *os.File, total int64, reserve uint64) error {
	free, err := space.Free(filepath.Dir(out.Name())) // the file itself may have lost its name
	if err != nil {
		return err
	}
	if spare := reserve + saveBytes; uint64(free) < spare {
		return fmt.Errorf("%w: %s needs %d MiB, and another %d MiB must stay free",
			ErrDiskFull, out.Name(), total>>20+1, spare>>20)
	}
	return nil
}

// noSpace wraps the errors of a full disk in ErrDiskFull.
func noSpace(err error) error {
	if space.IsFull(err) || sqldb.IsDiskFull(err) {
		return fmt.Errorf("%w: %w", ErrDiskFull, err)
	}
	return err
}
