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

// List implements Place.
func (b *bucket) List(ctx context.Context) ([]Object, error) {
	var objects []Object
	err := b.walk(ctx, b.part, 0, func(o Object) bool {
		if b.isLog || isOurs(o.Name) {
			objects = append(objects, o)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	return objects, nil
}

// walk passes the objects in a range of names to visit, until that returns false. It leaves out those below further
// prefixes. After a failure, it goes on from the name that it has reached. A pageSize of 0 is the server's.
func (b *bucket) walk(ctx context.Context, names part, pageSize int, visit func(Object) bool) error {
	var o outage
	for {
		reached, err := b.walkOnce(ctx, names, pageSize, visit)
		if err == nil {
			return ctx.Err() // the client may end the list early without a word
		}
		if reached != names.after {
			names.after = reached
			o = outage{}
		}
		err = b.await(ctx, &o, err)
		if errors.Is(err, ErrRefused) && strings.HasSuffix(b.bucket, directorySuffix) {
			return fmt.Errorf("%w (%w). Use a general purpose bucket", errDirectoryBucket, err)
		}
		if err != nil {
			return err
		}
	}
}

// walkOnce is walk up to the first failure. It returns the name after which the rest begins.
func (b *bucket) walkOnce(ctx context.Context, names part, pageSize int, visit func(Object) bool) (string, error) {
	only := minio.ListObjectsOptions{Prefix: b.folder + names.prefix, MaxKeys: pageSize}
	if names.after != "" {
		only.StartAfter = b.folder + names.after
	}
	reached := names.after
	for o := range b.core.ListObjectsIter(ctx, b.bucket, only) {
		if o.Err != nil {
			return reached, b.error(o.Err)
		}
		b.answered.Store(true)
		name := strings.TrimPrefix(o.Key, b.folder)
		inFurtherFolder := strings.Contains(strings.TrimPrefix(name, names.prefix), "/")
		if inFurtherFolder || !names.has(name) {
			continue
		}
		reached = name
		if !visit(Object{Name: name, Size: o.Size, Modified: o.LastModified}) {
			break
		}
	}
	return reached, nil
}
