// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"
)

// Open implements Backend.
func (b *bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{ctx: ctx, bucket: b, name: name}
	if err := b.repeat(ctx, d.connect); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return d, nil
}

// stat describes an object.
func (b *bucket) stat(ctx context.Context, name string) (info minio.ObjectInfo, err error) {
	err = b.repeat(ctx, func() (err error) {
		info, err = b.core.StatObject(ctx, b.bucket, b.folder+name, minio.StatObjectOptions{})
		return b.error(err)
	})
	return info, err
}

// download reads an object. After a failure, it goes on from the byte that it has reached.
type download struct {
	ctx    context.Context // of Open
	bucket *bucket
	name   string
	body   io.ReadCloser // nil after a failure
	etag   string
	size   int64 // negative if the server has not told it
	read   int64
	failed error // the end of the download
}

// connect asks for the bytes that were not read yet.
func (d *download) connect() error {
	b := d.bucket
	var rest minio.GetObjectOptions
	if d.read > 0 {
		rest.Set("Range", fmt.Sprintf("bytes=%d-", d.read))
	}
	body, info, header, err := b.core.GetObject(d.ctx, b.bucket, b.folder+d.name, rest)
	if err != nil {
		return b.error(err)
	}
	b.answered.Store(true)
	switch {
	case d.read == 0:
		d.etag = info.ETag
		d.size = info.Size
	case info.ETag != d.etag:
		err = errors.New("the object was replaced during the download")
	case header.Get("Content-Range") == "": // the server sends all of it again
		_, err = io.CopyN(io.Discard, body, d.read)
	}
	if err != nil {
		_ = body.Close() // it was only read
		return b.error(err)
	}
	d.body = body
	return nil
}

// Read implements io.Reader.
func (d *download) Read(p []byte) (int, error) {
	var o outage
	for d.failed == nil {
		n, err := d.readOnce(p)
		if n > 0 || err == nil {
			return n, nil // the next call meets the end, or connects again
		}
		if d.failed == nil {
			d.failed = d.explain(d.bucket.await(d.ctx, &o, err))
		}
	}
	return 0, d.failed
}

// readOnce reads from the connection, and gives it up after an error.
func (d *download) readOnce(p []byte) (int, error) {
	if d.body == nil {
		if err := d.connect(); err != nil {
			return 0, err
		}
	}
	n, err := d.body.Read(p)
	d.read += int64(n)
	if err == nil {
		return n, nil
	}
	_ = d.Close() // it was only read
	if d.isWhole(err) {
		d.failed = io.EOF
	}
	return n, d.bucket.error(err)
}

// isWhole says whether all bytes were read when a connection has ended with an error.
func (d *download) isWhole(end error) bool {
	if d.size < 0 { // without a Content-Length, a cut connection may look like the end
		if info, err := d.bucket.stat(d.ctx, d.name); err == nil {
			d.size = info.Size
		}
	}
	if d.size < 0 {
		return errors.Is(end, io.EOF) // the hash tells
	}
	return d.read >= d.size
}

// explain returns the error for a download that was given up. It wraps neither io.EOF nor io.ErrUnexpectedEOF, which
// readers take for an object that is too short.
func (d *download) explain(err error) error {
	if !isCut(err) {
		return err
	}
	return fmt.Errorf("%w (%s): the download of %s was interrupted after %d bytes (unexpected EOF)",
		ErrUnreachable, d.bucket.where, d.name, d.read)
}

// Close implements io.Closer.
func (d *download) Close() error {
	body := d.body
	if body == nil {
		return nil
	}
	d.body = nil
	return body.Close()
}
