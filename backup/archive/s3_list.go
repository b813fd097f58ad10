// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7"
)

// directorySuffix ends the names of Amazon's directory buckets. They list in no order, from no given name, and only by
// a prefix that ends with a slash.
const directorySuffix = "--x-s3"

var errDirectoryBucket = errors.New("keelson cannot list the objects in an Amazon directory bucket (S3 Express)")

// Select implements Backend. It leaves out the objects below further prefixes. After a failure, it goes on from the
// name that it has reached.
func (b *bucket) Select(ctx context.Context, q Query) ([]Object, error) {
	l := listing{rest: q}
	var o outage
	for {
		begun := l.rest.After
		err := b.walk(ctx, &l)
		if err == nil && ctx.Err() != nil { // the client may end the list early without a word
			return nil, ctx.Err()
		}
		if err == nil {
			return l.objects, nil
		}
		if l.rest.After != begun {
			o = outage{}
		}
		err = b.await(ctx, &o, err)
		if errors.Is(err, ErrRefused) && strings.HasSuffix(b.bucket, directorySuffix) {
			return nil, fmt.Errorf("%w (%w). Use a general purpose bucket", errDirectoryBucket, err)
		}
		if err != nil {
			return nil, err
		}
	}
}

// listing is how far a Select has come.
type listing struct {
	objects []Object
	rest    Query // asks for the objects that follow
}

// walk continues a listing up to its end, or up to the first failure.
func (b *bucket) walk(ctx context.Context, l *listing) error {
	only := minio.ListObjectsOptions{Prefix: b.folder + l.rest.Prefix, MaxKeys: l.rest.Limit}
	if l.rest.After != "" {
		only.StartAfter = b.folder + l.rest.After
	}
	q := l.rest
	for o := range b.core.ListObjectsIter(ctx, b.bucket, only) {
		if o.Err != nil {
			return b.error(o.Err)
		}
		b.answered.Store(true)
		name := strings.TrimPrefix(o.Key, b.folder)
		inFurtherFolder := strings.Contains(strings.TrimPrefix(name, q.Prefix), "/")
		if inFurtherFolder || !q.inRange(name) {
			continue
		}
		l.rest.After = name
		if q.has(name) {
			l.objects = append(l.objects, Object{Name: name, Size: o.Size, Modified: o.LastModified})
		}
		if q.isFull(l.objects) {
			break
		}
	}
	return nil
}
