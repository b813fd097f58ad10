// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"

	"github.com/minio/minio-go/v7"
)

// Every server gets the same requests, and each request states the length and the checksums of its body. The client's
// own PutObject would send Google Cloud Storage one chunked request, which Google can't combine with V4 signatures.
//
// DisableContentSha256 only turns off the client's streaming signatures, which it uses without TLS. Google rejects
// those, and amazon can't sign them again. The request's signature covers the SHA-256 of the body instead.

// putOptions returns the options for a new object.
func (b *bucket) putOptions() minio.PutObjectOptions {
	return minio.PutObjectOptions{ContentType: "application/octet-stream", ServerSideEncryption: b.sse, DisableContentSha256: true}
}

// checksums returns the checksums of a request's body. Amazon requires the MD5 for a bucket with object lock.
func checksums(body *io.SectionReader) (md5Base64, sha256Hex string) {
	md5Sum := md5.New()
	sha256Sum := sha256.New()
	_, _ = io.Copy(io.MultiWriter(md5Sum, sha256Sum), io.NewSectionReader(body, 0, body.Size())) // it is in memory
	return base64.StdEncoding.EncodeToString(md5Sum.Sum(nil)), hex.EncodeToString(sha256Sum.Sum(nil))
}

// putWhole stores an object with one request. The client goes back to the start of the body for a retry.
func (b *bucket) putWhole(ctx context.Context, key string, body *io.SectionReader) error {
	md5Base64, sha256Hex := checksums(body)
	_, err := b.core.PutObject(ctx, b.bucket, key, body, body.Size(), md5Base64, sha256Hex, b.putOptions())
	return err
}

// putInParts stores an object of unknown size with a multipart upload.
func (b *bucket) putInParts(ctx context.Context, key string, r *reader) error {
	upload, err := b.core.NewMultipartUpload(ctx, b.bucket, key, b.putOptions())
	if err != nil {
		return err
	}
	parts, err := b.sendParts(ctx, key, upload, r)
	if err == nil {
		_, err = b.core.CompleteMultipartUpload(ctx, b.bucket, key, upload, parts, minio.PutObjectOptions{})
	}
	if err != nil {
		b.abort(ctx, key, upload)
	}
	return err
}

// sendParts sends all data of r, and keeps one part in memory.
func (b *bucket) sendParts(ctx context.Context, key, upload string, r *reader) (parts []minio.CompletePart, err error) {
	buffer := make([]byte, partBytes)
	for number := 1; ; number++ {
		size, err := io.ReadFull(r, buffer)
		isLast := err == io.EOF || err == io.ErrUnexpectedEOF //nolint:errorlint // a wrapped one is a failure of r
		if err != nil && !isLast {
			return nil, err
		}
		if size == 0 && number > 1 { // even an empty object needs one part
			return parts, nil
		}
		body := io.NewSectionReader(bytes.NewReader(buffer), 0, int64(size))
		options := minio.PutObjectPartOptions{DisableContentSha256: true}
		options.Md5Base64, options.Sha256Hex = checksums(body)
		part, err := b.core.PutObjectPart(ctx, b.bucket, key, upload, number, body, body.Size(), options)
		if err != nil {
			return nil, err
		}
		parts = append(parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
		if isLast {
			return parts, nil
		}
	}
}

// abort removes the parts of a failed upload, also if ctx has ended.
func (b *bucket) abort(ctx context.Context, key, upload string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	_ = b.core.AbortMultipartUpload(ctx, b.bucket, key, upload) // removeLeftovers tries again later
}
