// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/wire"
)

// A stream with a sort target and no order sorts each chunk, and has every key once. With a limit that fits the first
// chunk it is what Range answers.
func TestStreamSortsChunks(t *testing.T) {
	const keys = 100
	f := newFixture(t, nil)
	for i := range keys { // the last key is written first, and has the smallest value
		f.must(put(fmt.Sprintf("k/%02d", keys-1-i), fmt.Sprintf("%02d", i)))
	}
	for _, target := range []pb.RangeRequest_SortTarget{pb.RangeRequest_VALUE, pb.RangeRequest_CREATE, pb.RangeRequest_MOD} {
		r := &pb.RangeRequest{Key: []byte("k/"), RangeEnd: []byte("k0"), SortTarget: target}
		chunks := f.stream(r)
		var all []wire.KeyValue
		for _, chunk := range chunks {
			if !slices.IsSortedFunc(chunk, func(a, b wire.KeyValue) int { return bytes.Compare(a.Value, b.Value) }) {
				t.Errorf("%v: a chunk is not sorted", target)
			}
			all = append(all, chunk...)
		}
		slices.SortFunc(all, func(a, b wire.KeyValue) int { return bytes.Compare(a.Key, b.Key) })
		all = slices.CompactFunc(all, func(a, b wire.KeyValue) bool { return bytes.Equal(a.Key, b.Key) })
		if len(chunks) < 3 || len(all) != keys {
			t.Errorf("%v: %d keys of %d in %d chunks", target, len(all), keys, len(chunks))
		}

		r.Limit = 5
		want, err := f.store.Range(context.Background(), r, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := f.stream(r)
		if len(got) != 1 || !slices.Equal(f.keysOf(got[0]), kvStrings(t, want)) {
			t.Errorf("%v: a limited stream answers %v, Range %v", target, got, kvStrings(t, want))
		}
	}
}

// TestStreamBoundsChunks: large keys may follow small ones.
func TestStreamBoundsChunks(t *testing.T) {
	f := newFixture(t, nil)
	for i := range 200 {
		f.must(put(fmt.Sprintf("k/%03d", i), strings.Repeat("x", i/100*900)))
	}
	for _, limit := range []int64{0, 150} {
		keys := 0
		for _, chunk := range f.stream(&pb.RangeRequest{Key: []byte("k/"), RangeEnd: []byte("k0"), Limit: limit}) {
			size := 0
			for _, kv := range chunk {
				size += wire.SizeKeyValue(kv)
			}
			if size > 2*streamBytes {
				t.Errorf("limit %d: a chunk of %d keys has %d bytes", limit, len(chunk), size)
			}
			keys += len(chunk)
		}
		if want := cmp.Or(int(limit), 200); keys != want {
			t.Errorf("limit %d: %d keys, want %d", limit, keys, want)
		}
	}
}

// TestStreamEvictsNothing reads more values than the cache holds, chunk by chunk.
func TestStreamEvictsNothing(t *testing.T) {
	const keys = 200
	f := newFixture(t, func(o *Options) { o.CacheBytes = 4000 })
	value := func(i int) string { return strings.Repeat(string(rune('a'+i%26)), 100) }
	for i := range keys {
		f.must(put(fmt.Sprintf("k/%03d", i), value(i)))
	}
	if _, err := f.store.Persist(t.Context()); err != nil {
		t.Fatal(err)
	}
	// The store is larger than the cache, which therefore keeps what a client has read.
	for i := range 20 {
		if _, err := f.store.Range(t.Context(), &pb.RangeRequest{Key: fmt.Appendf(nil, "k/%03d", i)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	cached := func() (keys []string) {
		f.store.view.Load().Each([]byte("k/"), []byte("k0"), f.store.Revision(), func(key string, v *mvcc.Meta) bool {
			if f.store.cache.Get(v) != nil {
				keys = append(keys, strings.Clone(key))
			}
			return true
		})
		return keys
	}
	before, all := cached(), &pb.RangeRequest{Key: []byte("k/"), RangeEnd: []byte("k0")}
	for range 2 {
		i := 0
		for _, chunk := range f.stream(all) {
			for _, kv := range chunk {
				if string(kv.Key) != fmt.Sprintf("k/%03d", i) || string(kv.Value) != value(i) {
					t.Fatalf("key-value %d is %q: %q", i, kv.Key, kv.Value)
				}
				i++
			}
		}
		if i != keys {
			t.Errorf("%d keys, want %d", i, keys)
		}
	}
	if after := cached(); len(before) < 10 || !slices.Equal(before, after) {
		t.Errorf("the cache had %q, and now has %q", before, after)
	}
}

// TestListDoesNotFillTheCache lists a store that is larger than the cache, as kube-apiserver does every few minutes.
func TestListDoesNotFillTheCache(t *testing.T) {
	const cacheBytes = 8000
	f := newFixture(t, func(o *Options) { o.CacheBytes = cacheBytes })
	for i := range 200 {
		f.must(put(fmt.Sprintf("k/%03d", i), strings.Repeat("v", 100)))
	}
	if _, err := f.store.Persist(t.Context()); err != nil {
		t.Fatal(err)
	}
	read := func(r *pb.RangeRequest) (misses int64) {
		before := f.store.Stats().CacheMisses
		if _, err := f.store.Range(t.Context(), r, nil); err != nil {
			t.Fatal(err)
		}
		return f.store.Stats().CacheMisses - before
	}
	get := &pb.RangeRequest{Key: []byte("k/100")}
	read(get)
	for range 3 {
		read(&pb.RangeRequest{Key: []byte("k/"), RangeEnd: []byte("k0")})
	}
	if bytes := f.store.Stats().CacheBytes; bytes > cacheBytes/4 {
		t.Errorf("the lists have left %d bytes in the cache", bytes)
	}
	if read(get) != 0 {
		t.Error("the lists have evicted a value that a client gets")
	}
	page := &pb.RangeRequest{Key: []byte("k/"), RangeEnd: []byte("k0"), Limit: 5}
	read(page)
	if misses := read(page); misses != 0 {
		t.Errorf("a small page that is read again has %d misses", misses)
	}
}

// streamBytes is the size of a chunk in these tests.
const streamBytes = 1000

// stream returns the chunks of a stream.
func (f *fixture) stream(r *pb.RangeRequest) (chunks [][]wire.KeyValue) {
	f.t.Helper()
	err := f.store.RangeStream(context.Background(), r, streamBytes, nil, func(resp *wire.RangeResponse) error {
		var chunk []wire.KeyValue
		for _, data := range resp.KVs {
			kv, err := wire.ParseKeyValue(bytes.Clone(data))
			if err != nil {
				return err
			}
			chunk = append(chunk, kv)
		}
		chunks = append(chunks, chunk)
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return chunks
}

func (f *fixture) keysOf(chunk []wire.KeyValue) (out []string) {
	for _, kv := range chunk {
		out = append(out, kvString(kv))
	}
	return out
}
