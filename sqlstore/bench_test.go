// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/watch"
)

// putObjects puts n objects of 1 KiB in entries of their own, 100 a batch.
func putObjects(b testing.TB, f *fixture, n int) {
	value := bytes.Repeat([]byte("v"), 1024)
	for i := 0; i < n; i += 100 {
		var entries []Entry
		for j := i; j < min(i+100, n); j++ {
			key := fmt.Sprintf("/registry/pods/namespace-%d/pod-%07d", j%50, j)
			entries = append(entries, f.entry(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: value}}))
		}
		if _, err := f.store.Apply(entries, nil); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkApplyPut(b *testing.B) {
	f := newFixture(b, nil)
	value := bytes.Repeat([]byte("v"), 1024)
	entries := make([]Entry, 0, 100)
	b.ReportAllocs()
	b.ResetTimer()
	for i := 0; i < b.N; i += 100 {
		b.StopTimer()
		entries = entries[:0]
		for j := range 100 {
			key := fmt.Sprintf("/registry/pods/namespace-%d/pod-%07d", j%50, (i+j)%50000)
			entries = append(entries, f.entry(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: value}}))
		}
		b.StartTimer()
		if _, err := f.store.Apply(entries, nil); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkRange(b *testing.B) {
	for _, n := range []int{20_000, 300_000} {
		f := newFixture(b, nil)
		putObjects(b, f, n)
		for name, r := range map[string]*pb.RangeRequest{
			"page":  {Key: []byte("/registry/pods/"), RangeEnd: []byte("/registry/pods0"), Limit: 500},
			"count": {Key: []byte("/registry/pods/"), RangeEnd: []byte("/registry/pods0"), CountOnly: true},
		} {
			b.Run(fmt.Sprintf("%s-%d", name, n), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if _, err := f.store.Range(context.Background(), r, nil); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

func BenchmarkOpen(b *testing.B) {
	f := newFixture(b, nil)
	putObjects(b, f, 300_000)
	b.ResetTimer()
	for b.Loop() {
		f.reopen()
	}
}

// watchAll opens a stream that watches all keys from a revision on. The function that it returns reads n events.
func watchAll(b *testing.B, s *Store, from int64) (read func(n int)) {
	stream := s.NewWatchStream()
	b.Cleanup(stream.Close)
	r := watch.Request{Key: []byte{0}, End: []byte{0}, StartRevision: from, PrevKV: true}
	if _, err := stream.Watch(context.Background(), r); err != nil {
		b.Fatal(err)
	}
	return func(n int) {
		for n > 0 {
			batch, err := stream.Next(context.Background())
			if err != nil {
				b.Error(err)
				return
			}
			n -= len(batch.Events)
		}
	}
}

// BenchmarkWatch measures puts whose events a number of watchers read. An operation is a put.
func BenchmarkWatch(b *testing.B) {
	for _, watchers := range []int{1, 10} {
		b.Run(fmt.Sprint("watchers-", watchers), func(b *testing.B) {
			f := newFixture(b, nil)
			putObjects(b, f, 100)
			var reads []func(int)
			for range watchers {
				reads = append(reads, watchAll(b, f.store, 0))
			}
			b.ReportAllocs()
			b.ResetTimer()
			for i := 0; i < b.N; i += 100 {
				putObjects(b, f, min(100, b.N-i))
				for _, read := range reads {
					read(min(100, b.N-i))
				}
			}
		})
	}
}

// BenchmarkWatchHistory measures a watcher that starts in the past. An operation is an event.
func BenchmarkWatchHistory(b *testing.B) {
	const events = 50_000
	for name, ring := range map[string]int{"memory": events, "rows": 1} {
		b.Run(name, func(b *testing.B) {
			f := newFixture(b, func(o *Options) { o.EventRingEvents = ring })
			for range events / 5000 {
				putObjects(b, f, 5000)
			}
			if _, err := f.store.Persist(context.Background()); err != nil {
				b.Fatal(err)
			}
			f.must(put("last", "")) // lets go of the committed events in memory
			b.ReportAllocs()
			b.ResetTimer()
			for i := 0; i < b.N; i += events {
				watchAll(b, f.store, 2)(min(events, b.N-i))
			}
		})
	}
}

// BenchmarkRevoke measures the revocation of a lease, for each of its 100,000 keys. Nothing else is applied meanwhile.
func BenchmarkRevoke(b *testing.B) {
	const keys = 100_000
	accountant := registry.NewAccountant(registry.DefaultMaxResources)
	f := newFixture(b, func(o *Options) {
		o.Observe = accountant.Observe
	})
	read := watchAll(b, f.store, 0)
	b.ReportAllocs()
	b.ResetTimer()
	for i := 0; i < b.N; i += keys {
		b.StopTimer()
		f.must(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 1, TTL: 100}})
		for j := 0; j < keys; j += 100 {
			var entries []Entry
			for k := range 100 {
				key := fmt.Sprintf("/registry/events/namespace-%02d/event-%07d", k%50, j+k)
				put := &pb.PutRequest{Key: []byte(key), Value: make([]byte, 512), Lease: 1}
				entries = append(entries, f.entry(&pb.InternalRaftRequest{Put: put}))
			}
			if _, err := f.store.Apply(entries, nil); err != nil {
				b.Fatal(err)
			}
			read(100)
		}
		revoke := []Entry{f.entry(&pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 1}})}
		b.StartTimer()
		if _, err := f.store.Apply(revoke, nil); err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
		read(keys)
		b.StartTimer()
	}
}

// BenchmarkCompact measures a compaction, for each of the versions that it removes.
func BenchmarkCompact(b *testing.B) {
	const keys = 10_000
	f := newFixture(b, nil)
	for left := b.N + keys; left > 0; left -= keys {
		putObjects(b, f, min(keys, left))
	}
	if _, err := f.store.Persist(b.Context()); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	b.ResetTimer()
	done, err := f.apply(&pb.InternalRaftRequest{Compaction: &pb.CompactionRequest{Revision: f.store.Revision(), Physical: true}})
	if err != nil {
		b.Fatal(err)
	}
	<-done.(*CompactionResult).Done
}
