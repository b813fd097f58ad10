// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

const (
	// partBytes is the size of a part of an upload, which is in memory while it is sent. S3 takes 10,000 parts, so
	// that the largest snapshot has 156 GiB.
	partBytes = 16 << 20
	// stallTimeout is how long a connection may stand still. An upload is put together by the server in that time.
	stallTimeout = time.Minute
	// attempts at a request. The caller of Append has its own schedule for more.
	attempts = 3
)

// bucket is a Backend in an S3 bucket.
type bucket struct {
	core   minio.Core
	bucket string
	folder string // empty, or with a slash at its end
	where  string
	clock  clockwork.Clock
	keys   *keys
	isLog  bool               // see OfLog
	sse    encrypt.ServerSide // nil: the bucket's default
	// encrypts is set when the server has shown that it obeys sse.
	encrypts *atomic.Bool
	// answered is set when the server has served a read.
	answered *atomic.Bool
	session  *Session
}

// String implements Backend.
func (b *bucket) String() string { return b.where }

// Put implements Backend. A *bytes.Reader costs one request, and no buffer.
func (b *bucket) Put(ctx context.Context, name string, r io.Reader) (err error) {
	if known, ok := r.(*bytes.Reader); ok && known.Len() <= partBytes {
		size := int64(known.Len())
		err = b.putWhole(ctx, b.folder+name, io.NewSectionReader(known, known.Size()-size, size))
	} else {
		// Some servers and keys do not allow this. Any other error is that of the upload, too.
		_ = b.removeLeftovers(ctx)
		err = b.putInParts(ctx, b.folder+name, &reader{ctx: ctx, r: r})
	}
	if err != nil {
		return b.error(err)
	}
	return b.confirmEncryption(ctx, name)
}

// removeLeftovers ends uploads of backups that crashed programs had begun. Their parts are stored, and paid for,
// until then. Other programs may store their own objects in the bucket, and take longer for an upload.
func (b *bucket) removeLeftovers(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing
	for upload := range b.core.ListIncompleteUploads(ctx, b.bucket, b.folder, false) {
		if upload.Err != nil {
			return b.error(upload.Err)
		}
		// Some servers do not say when an upload began. The name has a time, too.
		name, _, _ := strings.Cut(strings.TrimPrefix(upload.Key, b.folder), ".")
		taken, _, ours := parseName(name)
		if !ours && b.isLog { // its name has no time of the upload, so the server must tell it
			ours = upload.Initiated.Unix() > 0
		}
		if !ours || b.clock.Since(taken) < leftoverAge || b.clock.Since(upload.Initiated) < leftoverAge {
			continue
		}
		if err := b.core.AbortMultipartUpload(ctx, b.bucket, upload.Key, upload.UploadID); err != nil {
			return b.error(err)
		}
	}
	return nil
}

// Remove implements Backend.
func (b *bucket) Remove(ctx context.Context, name string) error {
	err := b.core.RemoveObject(ctx, b.bucket, b.folder+name, minio.RemoveObjectOptions{})
	// Amazon answers 204, also if there is no such object. Others answer 200, and 404 then.
	if r := minio.ToErrorResponse(err); r.StatusCode == http.StatusNotFound && r.Code != minio.NoSuchBucket || r.Code == "200 OK" {
		return nil
	}
	return b.error(err)
}

// OfLog implements Backend.
func (b *bucket) OfLog() Backend {
	log := *b
	log.folder += LogFolder + "/"
	log.isLog = true
	return &log
}

// keyCodes are what servers answer to keys that have ended.
var keyCodes = []string{"ExpiredToken", "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId", "SignatureDoesNotMatch", "TokenRefreshRequired"}

// fullCodes are what servers answer when a quota is reached.
var fullCodes = []string{"QuotaExceeded", "XMinioAdminBucketQuotaExceeded"}

// fullTexts are in the messages of Garage and of MinIO when a quota is reached or a disk is full. Their codes are those
// of other errors.
var fullTexts = []string{"quota is reached", "no space left on device"}

// error says which of the package's errors one of the client is.
func (b *bucket) error(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, errCredentials) {
		return err
	}
	var response minio.ErrorResponse
	if !errors.As(err, &response) || response.StatusCode == 0 {
		return fmt.Errorf("%w (%s): %w", ErrUnreachable, b.where, err)
	}
	response.Message = b.keys.hide(response.Message)
	if slices.Contains(keyCodes, response.Code) {
		b.keys.source.Rejected()
	}
	switch {
	case response.Code == "InvalidObjectState":
		return fmt.Errorf("%w (%s): %w (%w)", ErrRefused, b.where, ErrCold, response)
	case response.Code == minio.NoSuchKey:
		return fmt.Errorf("%s: %w", b.where, fs.ErrNotExist)
	case response.StatusCode == http.StatusInsufficientStorage || slices.Contains(fullCodes, response.Code) ||
		slices.ContainsFunc(fullTexts, func(text string) bool { return strings.Contains(response.Message, text) }):
		return fmt.Errorf("%w (%s): %s: %w", ErrNoSpace, b.where, response.Code, response)
	}
	return fmt.Errorf("%w (%s): %s: %w", ErrRefused, b.where, response.Code, response)
}
