// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/watch"
)

// TestUsage follows the space of two namespaces through writes, a deletion and a compaction, with pages of every size.
func TestUsage(t *testing.T) {
	f := newFixture(t, nil)
	stream := f.store.NewWatchStream()
	defer stream.Close()
	if _, err := stream.Watch(t.Context(), watch.Request{Key: []byte("/registry/pods/"), End: []byte("/registry/pods0")}); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"/registry/pods/a/1", "/registry/pods/a/2", "/registry/pods/b/1", "/registry/leases/a/1", "/registry/pods/\xff/1"} {
		f.must(put(key, "a value"))
	}
	old := f.size("/registry/pods/a/1") // as large as the other pods
	f.must(put("/registry/pods/a/1", "a longer value"))
	f.must(del("/registry/pods/b/1", ""))
	f.must(put("other", ""))
	lease := Usage{Group: "coordination.k8s.io", Resource: "leases", Namespace: "a", Objects: 1, Bytes: f.size("/registry/leases/a/1")}
	pods := Usage{Resource: "pods", Namespace: "a", Objects: 2, Bytes: f.size("/registry/pods/a/1") + old, HistoryBytes: old, Watchers: 1}
	deleted := Usage{Resource: "pods", Namespace: "b", HistoryBytes: old, Watchers: 1}
	strange := Usage{Resource: "other", Objects: 2, Bytes: old + f.size("other"), Watchers: 1}
	f.wantUsage("after the writes", lease, pods, deleted, strange)

	f.compact(f.store.Revision())
	pods.HistoryBytes = 0
	f.wantUsage("after the compaction", lease, pods, strange)

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := f.store.Usage(ended, []byte{0}, []byte{0}, 10); !errors.Is(err, context.Canceled) {
		t.Errorf("with a context that has ended: %v", err)
	}
}

// A large namespace has several entries, which add up.
func TestUsageOfLargeNamespace(t *testing.T) {
	f := newFixture(t, nil)
	stream := f.store.NewWatchStream()
	defer stream.Close()
	if _, err := stream.Watch(t.Context(), watch.Request{Key: []byte("/registry/pods/"), End: []byte("/registry/pods0")}); err != nil {
		t.Fatal(err)
	}
	for i := range usageObjects + 1 {
		f.must(put(fmt.Sprint("/registry/pods/a/", i), "a value"))
	}
	page, err := f.store.Usage(t.Context(), []byte{0}, []byte{0}, 10)
	if err != nil || len(page.Usages) != 2 {
		t.Fatalf("%+v, %v", page, err)
	}
	first, second := page.Usages[0], page.Usages[1]
	if first.Objects != usageObjects || second.Objects != 1 || first.Watchers+second.Watchers != 1 {
		t.Errorf("%+v", page.Usages)
	}
}

// size returns the bytes of a key's newest version.
func (f *fixture) size(key string) int64 {
	f.t.Helper()
	resp, err := f.store.Range(context.Background(), &pb.RangeRequest{Key: []byte(key)}, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	return int64(len(resp.KVs[0]))
}

// wantUsage reads the whole store in pages of several sizes, the last of which has everything. The last two keys have
// the same names.
func (f *fixture) wantUsage(when string, want ...Usage) {
	f.t.Helper()
	for limit := 1; limit <= len(want); limit++ {
		var got []Usage
		for key := []byte{0}; len(key) > 0; {
			page, err := f.store.Usage(context.Background(), key, []byte{0}, limit)
			if err != nil {
				f.t.Fatal(err)
			}
			if len(page.Usages) > limit || page.Revision != f.store.Revision() {
				f.t.Fatalf("%s: a page of %d entries at revision %d", when, len(page.Usages), page.Revision)
			}
			got, key = append(got, page.Usages...), []byte(page.NextKey)
		}
		if last := len(got) - 1; last > 0 && got[last].sameAs(&got[last-1]) { // on two pages
			got[last-1].Objects += got[last].Objects
			got[last-1].Bytes += got[last].Bytes
			got = got[:last]
		}
		if !slices.Equal(got, want) {
			f.t.Errorf("%s, in pages of %d:\n%+v\nwant\n%+v", when, limit, got, want)
		}
	}
}
