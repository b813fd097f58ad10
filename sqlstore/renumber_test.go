// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/boltfile"
	"keelson.io/keelson/sqlstore/past"
	"keelson.io/keelson/sqlstore/watch"
	"keelson.io/keelson/sqlstore/wire"
)

// transferRenumbered is transferQuietly by a file that numbers its rows anew, as one does
// that was made of what an etcd sent.
func (p *pairOfStores) transferRenumbered() {
	p.t.Helper()
	index, err := p.saveBackend(p.file)
	if err == nil {
		err = boltfile.Convert(context.Background(), p.file, nil, clockwork.NewRealClock())
	}
	if err == nil {
		err = p.behind.store.Restore(context.Background(), p.file)
	}
	if err != nil {
		p.t.Fatal(err)
	}
	p.behind.index = index
}

// renumbered returns a pair whose leader's rows get lower numbers by a backend file.
func renumbered(t *testing.T) *pairOfStores {
	p := newPair(t, nil)
	for i := range 50 {
		p.both(put("old", fmt.Sprint(i)))
	}
	p.both(compactAt(p.store.Revision()))
	return p
}

// TestQueuedEventsOverRenumberedRows wants events that wait for their client, with their
// values in the database alone, to be found there although it numbers its rows anew.
func TestQueuedEventsOverRenumberedRows(t *testing.T) {
	p := renumbered(t)
	p.both(put("a", "before"))
	stream := p.behind.store.NewWatchStream()
	defer stream.Close()
	ctx := context.Background()
	if _, err := stream.Watch(ctx, watch.Request{ID: 1, Key: []byte("a"), PrevKV: true}); err != nil {
		t.Fatal(err)
	}
	p.both(put("a", "1"))
	p.both(del("a", ""))
	if _, err := p.behind.store.Persist(ctx); err != nil {
		t.Fatal(err)
	}
	p.must(put("a", "2"))
	p.transferRenumbered()
	if b, err := stream.Next(ctx); err != nil || b.Kind != watch.Created {
		t.Fatalf("%+v %v", b, err)
	}
	var got, before []string
	for len(got) < 3 {
		b, err := stream.Next(ctx)
		if err != nil || b.Kind != watch.Events {
			t.Fatalf("after %q: %+v %v", got, b, err)
		}
		got = append(got, eventStrings(t, b)...)
		for _, data := range b.Events {
			var e mvccpb.Event
			if err := proto.Unmarshal(data, &e); err != nil {
				t.Fatal(err)
			}
			before = append(before, string(e.GetPrevKv().GetValue()))
		}
	}
	if want := []string{"put a=1@53/2", "delete a@54", "put a=2@55/1"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if want := []string{"before", "1", ""}; !slices.Equal(before, want) {
		t.Errorf("before: %q, want %q", before, want)
	}
}

// TestQueuedTxnOverRenumberedRows reads queued events of keys that were written together. After the restore, the row of
// one key has the former number of another key's row.
func TestQueuedTxnOverRenumberedRows(t *testing.T) {
	p := renumbered(t)
	stream := watchFrom(t, p.behind.store.NewWatchStream(), watch.Request{Key: []byte("k"), End: []byte("l")})
	var puts pb.TxnRequest
	var want []string
	for i := range 100 {
		key := fmt.Sprintf("k%02d", i)
		write := &pb.RequestOp_RequestPut{RequestPut: put(key, "of "+key).Put}
		puts.Success = append(puts.Success, &pb.RequestOp{Request: write})
		want = append(want, fmt.Sprintf("put %s=of %s@%d/1", key, key, p.store.Revision()+1))
	}
	p.both(&pb.InternalRaftRequest{Txn: &puts})
	if _, err := p.behind.store.Persist(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.must(put("other", ""))
	p.transferRenumbered()
	if got := readEvents(t, stream, len(want)); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestOldViewsOverRenumberedRows has somebody read who began before a restore.
func TestOldViewsOverRenumberedRows(t *testing.T) {
	p := renumbered(t)
	for i := range 50 {
		p.both(put(fmt.Sprint("k", i), "v"))
	}
	rev := p.behind.store.Revision()
	want := p.read(rev, "k", "l")
	hash, err := p.store.HashKV(context.Background(), rev)
	if err != nil {
		t.Fatal(err)
	}
	end, done := make(chan struct{}), make(chan struct{})
	started := make(chan struct{})
	go func() {
		defer close(done)
		for n := 0; ; n++ {
			if n == 1 {
				close(started)
			}
			select {
			case <-end:
				return
			default:
			}
			resp, err := p.behind.store.Range(context.Background(), &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l"), Revision: rev}, nil)
			if err != nil {
				t.Errorf("range: %v", err)
				return
			}
			if got := kvStrings(t, resp); !slices.Equal(got, want) {
				t.Errorf("range: %q, want %q", got, want)
			}
			got, err := p.behind.store.HashKV(context.Background(), rev)
			if err != nil || got.Hash != hash.Hash {
				t.Errorf("hash: %+v %v, want %+v", got, err, hash)
				return
			}
		}
	}()
	<-started
	for range 10 {
		p.must(put("other", "x"))
		p.transferRenumbered()
	}
	close(end)
	<-done
}

// TestStreamOverRenumberedRows wants a stream to go on at its revision.
func TestStreamOverRenumberedRows(t *testing.T) {
	p := renumbered(t)
	for i := range 2 * firstChunkKeys {
		p.both(put(fmt.Sprint("k", i), "v"))
	}
	if _, err := p.behind.store.Persist(context.Background()); err != nil {
		t.Fatal(err)
	}
	want := p.read(0, "k", "l")
	var got []string
	all := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}
	err := p.behind.store.RangeStream(context.Background(), all, 1<<20, nil, func(resp *wire.RangeResponse) error {
		if len(got) == 0 {
			p.must(put("k", "later"))
			p.transferRenumbered()
		}
		got = append(got, kvStrings(t, resp)...)
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%q %v, want %q", got, err, want)
	}
}

// TestVersionsOverRenumberedRows wants all objects in an answer that began before the rows had other numbers.
func TestVersionsOverRenumberedRows(t *testing.T) {
	p := renumbered(t)
	const keys = 10
	for i := range keys {
		p.both(put(fmt.Sprint("k", i), strings.Repeat("v", readBytes/4)))
	}
	now := p.behind.store.Revision()
	found := map[string]bool{}
	all := past.Query{Key: []byte("k"), End: []byte("l"), Since: now, Until: now}
	err := p.behind.store.Versions(t.Context(), all, nil, func(v past.Version) error {
		if len(found) == 0 {
			p.transferRenumbered()
		}
		found[string(v.Key)] = true
		return nil
	})
	if err != nil || len(found) != keys {
		t.Errorf("%d of %d objects, %v", len(found), keys, err)
	}
}
