// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// pageObjects is the size of the pages in which kube-apiserver fills and checks a watch cache.
const pageObjects = 10_000

// pageReader sends one request of a list, and passes each part of the answer to got.
type pageReader func(ctx context.Context, kv pb.KVClient, r *pb.RangeRequest, got func(*pb.RangeResponse)) error

// wholePage is how kube-apiserver reads a page before 1.37.
func wholePage(ctx context.Context, kv pb.KVClient, r *pb.RangeRequest, got func(*pb.RangeResponse)) error {
	resp, err := kv.Range(ctx, r)
	if err == nil {
		got(resp)
	}
	return err
}

// streamedPage is how it reads a page since 1.37.
func streamedPage(ctx context.Context, kv pb.KVClient, r *pb.RangeRequest, got func(*pb.RangeResponse)) error {
	stream, err := kv.RangeStream(ctx, r)
	for err == nil {
		var chunk *pb.RangeStreamResponse
		if chunk, err = stream.Recv(); err == nil {
			got(chunk.RangeResponse)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// listRange reads a range in pages, all at one revision, and returns the number of its objects.
func listRange(ctx context.Context, kv pb.KVClient, read pageReader, r *pb.RangeRequest) (objects int, _ error) {
	r.Limit = pageObjects
	for {
		var (
			lastKey  []byte
			lastPart *pb.RangeResponse // only that one has the header and More
		)
		err := read(ctx, kv, r, func(part *pb.RangeResponse) {
			objects += len(part.Kvs)
			lastPart = part
			if len(part.Kvs) > 0 {
				lastKey = part.Kvs[len(part.Kvs)-1].Key
			}
		})
		if err != nil || !lastPart.GetMore() {
			return objects, err
		}
		r.Key = slices.Concat(lastKey, []byte{0})
		if r.Revision == 0 {
			r.Revision = lastPart.Header.Revision
		}
	}
}
