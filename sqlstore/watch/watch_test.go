// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package watch_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/watch"
)

// decode returns the events of a batch.
func decode(t testing.TB, b watch.Batch) (out []*mvccpb.Event) {
	t.Helper()
	for _, data := range b.Events {
		e := new(mvccpb.Event)
		if err := proto.Unmarshal(data, e); err != nil {
			t.Fatal(err)
		}
		out = append(out, e)
	}
	return out
}

// TestWatch starts a watcher at a random revision while writes go on. The bounds are so tight that the watcher falls
// behind and catches up again and again. It must get every event once, in order and in whole revisions. Progress must
// not run ahead of events.
func TestWatch(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { watchBesideWrites(t, rand.New(rand.NewPCG(seed, 2))) })
	}
}

func watchBesideWrites(t *testing.T, rng *rand.Rand) {
	s := openStores(t, sqlstore.Options{EventRingEvents: 20, StreamQueueBytes: 1500, StreamQueueItems: 8})
	for range 100 {
		s.write(rng)
	}
	start, prevKV := 2+rng.Int64N(s.model.Revision()-1), rng.IntN(2) == 0
	stream := s.store.NewWatchStream()
	defer stream.Close()
	ctx := context.Background()
	request := watch.Request{ID: 7, Key: []byte("/k/"), End: []byte("/k0"), StartRevision: start, PrevKV: prevKV}
	if _, err := stream.Watch(ctx, request); err != nil {
		t.Fatal(err)
	}
	_, want := s.model.NewWatchStream().Create(&pb.WatchCreateRequest{
		Key: request.Key, RangeEnd: request.End, StartRevision: start, PrevKv: prevKV,
	})
	// A last event ends the test. A request for progress can't: a watcher that is behind does not answer it.
	const lastKey = "/k/last"
	written := make(chan struct{})
	go func() {
		defer close(written)
		for range 300 {
			s.write(rng)
		}
		s.put(lastKey, "")
	}()
	var got []*mvccpb.Event
	for seen := start - 1; len(got) == 0 || string(got[len(got)-1].Kv.Key) != lastKey; {
		b, err := stream.Next(ctx)
		if err != nil {
			t.Fatal(err)
		}
		switch b.Kind {
		case watch.Events:
			events := decode(t, b)
			first, last := events[0].Kv.ModRevision, events[len(events)-1].Kv.ModRevision
			if first <= seen || b.Revision < last {
				t.Fatalf("batch at revision %d, of revisions %d to %d, after revision %d", b.Revision, first, last, seen)
			}
			got, seen = append(got, events...), last
		case watch.Progress:
			if b.Revision < seen {
				t.Fatalf("progress at revision %d after revision %d", b.Revision, seen)
			}
			seen = b.Revision
		}
		stream.Progress(7)
	}
	<-written
	if !slices.EqualFunc(got, want.Events, func(a, b *mvccpb.Event) bool { return proto.Equal(a, b) }) {
		t.Fatalf("from revision %d:\n got %v\nwant %v", start, got, want.Events)
	}
}

// TestCompacted starts a watcher below the compacted revision, which must end it with that revision, and one at the
// compacted revision, which must get all events.
func TestCompacted(t *testing.T) {
	s := openStores(t, sqlstore.Options{})
	for i := range 10 {
		s.put("a", fmt.Sprint(i))
	}
	s.compact(6)
	stream := s.store.NewWatchStream()
	defer stream.Close()
	ctx := context.Background()
	if _, err := stream.Watch(ctx, watch.Request{Key: []byte("a"), StartRevision: 5}); err != nil {
		t.Fatal(err)
	}
	if b, err := stream.Next(ctx); err != nil || b.Kind != watch.Created {
		t.Fatalf("first batch %+v, %v", b, err)
	}
	b, err := stream.Next(ctx)
	if err != nil || b.Kind != watch.Compacted || b.CompactRevision != 6 {
		t.Fatalf("second batch %+v, %v", b, err)
	}
	if err := stream.Cancel(ctx, 0); !errors.Is(err, watch.ErrNotFound) {
		t.Errorf("the cancelled watcher is still there: %v", err)
	}
	id, err := stream.Watch(ctx, watch.Request{Key: []byte("a"), StartRevision: 6})
	if err != nil {
		t.Fatal(err)
	}
	var events []*mvccpb.Event
	for len(events) < 6 {
		b, err := stream.Next(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if b.Kind == watch.Events && b.WatchID == id {
			events = append(events, decode(t, b)...)
		}
	}
	if kv := events[0].Kv; string(kv.Value) != "4" || kv.ModRevision != 6 || kv.Version != 5 {
		t.Errorf("first event %v", events[0])
	}
}

// TestBurst applies many large writes at once. By default, gRPC clients refuse messages above 4 MiB.
func TestBurst(t *testing.T) {
	s := openStores(t, sqlstore.Options{})
	stream := s.store.NewWatchStream()
	defer stream.Close()
	if _, err := stream.Watch(t.Context(), watch.Request{Key: []byte("a")}); err != nil {
		t.Fatal(err)
	}
	if b, err := stream.Next(t.Context()); err != nil || b.Kind != watch.Created {
		t.Fatalf("first batch %+v, %v", b, err)
	}
	const writes = 12
	var burst []sqlstore.Entry
	for i := range writes {
		put := &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20)}
		data, err := proto.Marshal(&pb.InternalRaftRequest{Put: put})
		if err != nil {
			t.Fatal(err)
		}
		burst = append(burst, sqlstore.Entry{Index: uint64(i + 1), Term: 1, Data: data})
	}
	if _, err := s.store.Apply(burst, nil); err != nil {
		t.Fatal(err)
	}
	for last := int64(1); last < 1+writes; {
		b, err := stream.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		size := 0
		for i, e := range decode(t, b) {
			if last++; e.Kv.ModRevision != last {
				t.Fatalf("an event of revision %d, want %d", e.Kv.ModRevision, last)
			}
			size += len(b.Events[i])
		}
		if size > 4<<20 {
			t.Errorf("a batch of %d bytes", size)
		}
	}
}

// TestClientsThatDoNotRead watches from an old revision for many clients that never receive what Next returns. Each of
// them alone would take all events.
func TestClientsThatDoNotRead(t *testing.T) {
	const limit, valueBytes, writes, clients, small = 1 << 20, 4000, 300, 40, 16 << 10
	for name, ring := range map[string]int{"from SQLite": 1, "from the ring": 2 * writes} {
		t.Run(name, func(t *testing.T) {
			s := openStores(t, sqlstore.Options{EventRingEvents: ring, WatchBacklogBytes: limit})
			for i := range writes {
				s.put("a", fmt.Sprintf("%0*d", valueBytes, i))
			}
			next := func(stream *watch.Stream) (b watch.Batch, bytes int) {
				b, err := stream.Next(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				for _, e := range b.Events {
					bytes += len(e)
				}
				return b, bytes
			}
			var total int
			var sent []func()
			for range clients {
				stream := s.store.NewWatchStream()
				defer stream.Close()
				if _, err := stream.Watch(t.Context(), watch.Request{Key: []byte("a"), StartRevision: 2, PrevKV: true}); err != nil {
					t.Fatal(err)
				}
				// grpc takes a response while it sends another one. The first batch has no events.
				for batches, events := 0, 0; batches < 3 && events < writes; batches++ {
					b, bytes := next(stream)
					total += bytes
					events += len(b.Events)
					if b.Sent != nil {
						sent = append(sent, b.Sent)
					}
				}
			}
			if most := limit + 2*clients*small; total > most {
				t.Errorf("%d clients hold %d bytes, want up to %d", clients, total, most)
			}
			for _, f := range sent {
				f()
			}
			if n := s.store.Stats().Watch.BacklogBytes; n != 0 {
				t.Errorf("%d bytes are counted after the clients have read everything", n)
			}
		})
	}
}

// TestProgressWithoutReading asks for progress again and again without reading the answers. They must not fill the
// memory.
func TestProgressWithoutReading(t *testing.T) {
	const items = 8
	s := openStores(t, sqlstore.Options{StreamQueueItems: items})
	stream := s.store.NewWatchStream()
	defer stream.Close()
	if _, err := stream.Watch(t.Context(), watch.Request{ID: 1, Key: []byte("a")}); err != nil {
		t.Fatal(err)
	}
	queued := 1 // the watcher's Created
	for range items {
		if stream.ProgressAll() {
			queued++
		}
	}
	if stream.Progress(1) {
		queued++
	}
	if queued != items {
		t.Errorf("%d answers are queued, want %d", queued, items)
	}
}

// TestEventsSent checks the count of the events that watchers get, from the history or at once.
func TestEventsSent(t *testing.T) {
	s := openStores(t, sqlstore.Options{})
	s.put("a", "1")
	s.put("b", "1")
	stream := s.store.NewWatchStream()
	defer stream.Close()
	for range 3 {
		if _, err := stream.Watch(t.Context(), watch.Request{Key: []byte("a"), StartRevision: 2}); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []int{3, 6} {
		for got := want - 3; got < want; {
			b, err := stream.Next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			got += len(b.Events)
		}
		if n := s.store.Stats().Watch.Events; n != int64(want) {
			t.Errorf("%d events are counted, want %d", n, want)
		}
		s.put("a", "2")
	}
}

// TestManyWatchersFallBehind writes a key that one client watches so often that its queue can't take all events. Each
// watcher must get the event. The time must grow with the number of watchers, not with its square: the store's writes
// wait meanwhile.
func TestManyWatchersFallBehind(t *testing.T) {
	const watchers = 100_000
	s := openStores(t, sqlstore.Options{})
	stream := s.store.NewWatchStream()
	defer stream.Close()
	next := func() watch.Batch {
		b, err := stream.Next(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for range watchers {
		if _, err := stream.Watch(t.Context(), watch.Request{Key: []byte("a")}); err != nil {
			t.Fatal(err)
		}
		next()
	}
	s.put("a", "1")
	got := make(map[int64]bool)
	for range watchers {
		b := next()
		if len(b.Events) != 1 || got[b.WatchID] {
			t.Fatalf("batch %+v after those of %d watchers", b, len(got))
		}
		got[b.WatchID] = true
	}
	s.put("a", "2")
	if n := s.store.Stats().Watch.Lagging; n == 0 {
		t.Error("no watcher has fallen behind")
	}
	stream.Close()
	if n := s.store.Stats().Watch.Lagging; n != 0 {
		t.Errorf("%d watchers are behind after their stream was closed", n)
	}
}
