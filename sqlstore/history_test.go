// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/watch"
	"keelson.io/keelson/sqlstore/wire"
)

// countedReads counts the reads of a hub.
type countedReads struct {
	watchedStore
	pages, values int
	beforePage    func() // if set, called before each page is read
}

func (c *countedReads) Page(ctx context.Context, from watch.Position, end, room int64, wants func(string, bool) bool) (watch.Page, error) {
	c.pages++
	if c.beforePage != nil {
		c.beforePage()
	}
	return c.watchedStore.Page(ctx, from, end, room, wants)
}

func (c *countedReads) Values(ctx context.Context, writes []mvcc.Pair) ([][]byte, error) {
	c.values++
	return c.watchedStore.Values(ctx, writes)
}

// newHub returns a hub without recent events, as after a start, and the counts of its reads.
func (f *fixture) newHub() (*watch.Hub, *countedReads) {
	f.t.Helper()
	if _, err := f.store.Persist(f.t.Context()); err != nil {
		f.t.Fatal(err)
	}
	reads := &countedReads{watchedStore: watchedStore{f.store}}
	return watch.NewHub(reads, f.store.Revision(), watch.Limits{
		RingEvents: f.store.opts.EventRingEvents, StreamBytes: 1 << 20, StreamItems: 100, BacklogBytes: 1 << 30,
	}), reads
}

// readEvents reads up to the nth event of a stream's only watcher, with the previous values.
func readEvents(t *testing.T, stream *watch.Stream, n int) (events []string) {
	t.Helper()
	for len(events) < n {
		b, err := stream.Next(t.Context())
		if err != nil || b.Kind != watch.Events && b.Kind != watch.Created {
			t.Fatalf("%+v, %v after %d of %d events", b, err, len(events), n)
		}
		for i, text := range eventStrings(t, b) {
			var e mvccpb.Event
			if err := proto.Unmarshal(b.Events[i], &e); err != nil {
				t.Fatal(err)
			}
			if old := e.PrevKv; old != nil {
				text = after(text, wire.KeyValue{Key: old.Key, Value: old.Value, ModRevision: old.ModRevision, Version: old.Version})
			}
			events = append(events, text)
		}
	}
	return events
}

// after adds the previous version of a key to an event.
func after(event string, old wire.KeyValue) string { return event + " after " + kvString(old) }

// watchFrom opens a stream with one watcher.
func watchFrom(t *testing.T, stream *watch.Stream, r watch.Request) *watch.Stream {
	t.Helper()
	t.Cleanup(stream.Close)
	if _, err := stream.Watch(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	return stream
}

// since returns what a watcher with previous values gets for the keys of [lo, hi).
func (h *history) since(rev int64, lo, hi string) (events []string) {
	for ; rev <= h.rev(); rev++ {
		for _, event := range h.events[rev] {
			key, _, _ := strings.Cut(strings.Fields(event)[1], "=")
			key, _, _ = strings.Cut(key, "@")
			if key < lo || key >= hi {
				continue
			}
			if old, ok := h.states[rev-1][key]; ok {
				event = after(event, old)
			}
			events = append(events, event)
		}
	}
	return events
}

// deletedKeys are the requests that put and delete keys, so many that watchers of their range don't find their events
// in the index at first.
func (h *history) deletedKeys() []*pb.InternalRaftRequest {
	var puts pb.TxnRequest
	for i := range 17_000 {
		put := &pb.PutRequest{Key: fmt.Append(nil, "/k/20/", i)}
		puts.Success = append(puts.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	for range 2 {
		h.states, h.events = append(h.states, h.states[h.rev()]), append(h.events, nil)
	}
	return []*pb.InternalRaftRequest{{Txn: &puts}, del("/k/20/", "/k/200")}
}

// TestWatchCatchUp has watchers of random ranges and revisions read the history of a store that was just opened, and go
// on with new events. They must get the same events as a reader of the whole history.
func TestWatchCatchUp(t *testing.T) {
	for name, rows := range map[string]bool{"from the index": false, "from rows and the index": true} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(5, 4))
			f, h := newFixture(t, nil), newHistory()
			if rows {
				for _, r := range h.deletedKeys() {
					f.must(r)
				}
			}
			first := h.rev() + 1
			for range 5000 {
				f.must(randomOp(rng, f, h))
			}
			f.reopen()
			for range 30 {
				from := first + rng.Int64N(h.rev()-first)
				lo := fmt.Sprintf("/k/%02d", rng.IntN(40))
				hi := max(fmt.Sprintf("/k/%02d", rng.IntN(40)), lo+"\x00")
				want := h.since(from, lo, hi)
				r := watch.Request{Key: []byte(lo), End: []byte(hi), StartRevision: from, PrevKV: true}
				if hi == lo+"\x00" {
					r.End = nil
				}
				stream := watchFrom(t, f.store.NewWatchStream(), r)
				got := readEvents(t, stream, len(want))
				next := h.rev() + 1
				f.must(put(lo, "new"))
				h.put(lo, "new")
				want, got = append(want, h.since(next, lo, hi)...), append(got, readEvents(t, stream, 1)...)
				if d := cmp.Diff(want, got); d != "" {
					t.Fatalf("from revision %d in [%s, %s):\n%s", from, lo, hi, d)
				}
			}
		})
	}
}

// TestWatchReadsNoOtherKeys watches a key that is rarely written from an old revision. The rows of other keys must not
// be read, however many of these keys were deleted: after a restart, hundreds of watchers would read the same rows.
func TestWatchReadsNoOtherKeys(t *testing.T) {
	f := newFixture(t, nil)
	for _, r := range newHistory().deletedKeys() {
		f.must(r)
	}
	for i := range 3000 {
		f.must(put("a", fmt.Sprint(i)))
	}
	f.must(put("b", ""))
	hub, reads := f.newHub()
	readEvents(t, watchFrom(t, hub.NewStream(), watch.Request{Key: []byte("b"), End: []byte("c"), StartRevision: 2}), 1)
	if reads.pages > 0 {
		t.Errorf("%d pages of history for one event", reads.pages)
	}
}

// TestCompactionWhileHistoryIsRead deletes rows that a watcher is about to read. The watcher must be cancelled, and not
// get the remaining rows.
func TestCompactionWhileHistoryIsRead(t *testing.T) {
	f := newFixture(t, nil)
	for _, r := range newHistory().deletedKeys() { // so the watcher reads rows
		f.must(r)
	}
	first := f.store.Revision() + 1
	for i := range 3 {
		f.must(put("/k/1", fmt.Sprint(i)))
	}
	hub, reads := f.newHub()
	last := f.store.Revision()
	reads.beforePage = func() { f.compact(last) }
	stream := watchFrom(t, hub.NewStream(), watch.Request{Key: []byte("/k/"), End: []byte("/k0"), StartRevision: first})
	for _, want := range []watch.Batch{{Kind: watch.Created}, {Kind: watch.Compacted, CompactRevision: last}} {
		b, err := stream.Next(t.Context())
		if err != nil || b.Kind != want.Kind || b.CompactRevision != want.CompactRevision {
			t.Fatalf("%+v, %v, want %+v", b, err, want)
		}
	}
}

// TestPreviousValuesAreReadTogether watches updates from the history with their previous values, which no cache has. A
// read for each of them would take most of the time.
func TestPreviousValuesAreReadTogether(t *testing.T) {
	const updates = 1000
	f := newFixture(t, nil)
	for i := range updates {
		f.must(put("a", fmt.Sprint(i)))
	}
	hub, reads := f.newHub()
	readEvents(t, watchFrom(t, hub.NewStream(), watch.Request{Key: []byte("a"), StartRevision: 2, PrevKV: true}), updates)
	if reads.values > updates/50 {
		t.Errorf("%d reads of values for %d events", reads.values, updates)
	}
}
