// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/mvcc"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/wire"
)

func kvString(kv wire.KeyValue) string {
	return fmt.Sprintf("%s=%.8s@%d/%d", kv.Key, kv.Value, kv.ModRevision, kv.Version)
}

// history is the obvious MVCC store: the whole keyspace after each revision.
type history struct {
	states []map[string]wire.KeyValue // by revision; 0 and 1 are empty
	events [][]string                 // by revision
}

func newHistory() *history {
	return &history{states: []map[string]wire.KeyValue{{}, {}}, events: make([][]string, 2)}
}

func (h *history) rev() int64 { return int64(len(h.states) - 1) }

func (h *history) step(change func(state map[string]wire.KeyValue, rev int64) []string) {
	next := make(map[string]wire.KeyValue)
	for k, v := range h.states[len(h.states)-1] {
		next[k] = v
	}
	if events := change(next, h.rev()+1); len(events) > 0 {
		h.states = append(h.states, next)
		h.events = append(h.events, events)
	}
}

func (h *history) put(key, value string) {
	h.step(func(state map[string]wire.KeyValue, rev int64) []string {
		kv := wire.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: rev, ModRevision: rev, Version: 1}
		if old, ok := state[key]; ok {
			kv.CreateRevision, kv.Version = old.CreateRevision, old.Version+1
		}
		state[key] = kv
		return []string{"put " + kvString(kv)}
	})
}

func (h *history) deleteRange(lo, hi string) {
	h.step(func(state map[string]wire.KeyValue, rev int64) (events []string) {
		for _, k := range sortedKeys(state) {
			if k >= lo && k < hi {
				delete(state, k)
				events = append(events, fmt.Sprintf("delete %s@%d", k, rev))
			}
		}
		return events
	})
}

func sortedKeys(state map[string]wire.KeyValue) []string {
	var keys []string
	for k := range state {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func (h *history) read(rev int64) (out []string) {
	for _, k := range sortedKeys(h.states[rev]) {
		out = append(out, kvString(h.states[rev][k]))
	}
	return out
}

// randomOp applies the same random write to both.
func randomOp(rng *rand.Rand, f *fixture, h *history) *pb.InternalRaftRequest {
	key := fmt.Sprintf("/k/%02d", rng.IntN(40))
	if rng.IntN(4) == 0 {
		end := fmt.Sprintf("/k/%02d", rng.IntN(40))
		if end <= key {
			end = key + "\x00"
		}
		h.deleteRange(key, end)
		return del(key, end)
	}
	value := fmt.Sprintf("v%d-%0*d", h.rev(), rng.IntN(200)+1, 0)
	h.put(key, value)
	return put(key, value)
}

// TestHistory compares every readable revision with the obvious store while
// writes, compactions, restarts and a cache of a few values go on.
func TestHistory(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			f := newFixture(t, func(o *Options) { o.CacheBytes, o.CompactionBatch = 2000, 7 })
			h := newHistory()
			compacted := int64(1)
			for step := range 400 {
				f.must(randomOp(rng, f, h))
				switch rng.IntN(60) {
				case 0:
					f.reopen()
				case 1:
					if rev := compacted + rng.Int64N(h.rev()-compacted+1); rev > compacted {
						compacted = rev
						f.compact(rev)
					}
				}
				if got := f.store.Revision(); got != h.rev() {
					t.Fatalf("step %d: revision %d, want %d", step, got, h.rev())
				}
				rev := compacted + rng.Int64N(h.rev()-compacted+1)
				if got, want := f.read(rev, "\x00", "\x00"), h.read(rev); !slices.Equal(got, want) {
					t.Fatalf("step %d: at revision %d\n got %v\nwant %v", step, rev, got, want)
				}
				checkCounts(t, f, h, rev)
			}
			checkReplaced(t, f.store)
			_, err := f.store.Range(context.Background(), &pb.RangeRequest{Key: []byte("a"), Revision: h.rev() + 1}, nil)
			if !isError(err, ErrFutureRevision) {
				t.Errorf("range above the current revision: %v", err)
			}
			_, err = f.store.Range(context.Background(), &pb.RangeRequest{Key: []byte("a"), Revision: compacted - 1}, nil)
			if compacted > 1 && !isError(err, ErrCompacted) {
				t.Errorf("range below the compacted revision: %v", err)
			}
		})
	}
}

// checkReplaced compares the number of replaced writes with the index.
func checkReplaced(t *testing.T, s *Store) {
	t.Helper()
	want := int64(0)
	s.view.Load().Entries([]byte{0}, []byte{0}, func(e *mvcc.Entry) bool {
		want += int64(e.Len() - 1)
		return true
	})
	if got := s.stats.replaced.Load(); got != want {
		t.Errorf("the store counts %d replaced writes, and the index has %d", got, want)
	}
}

// checkCounts reads the revision in pages, whose counts are of all that is left.
func checkCounts(t *testing.T, f *fixture, h *history, rev int64) {
	t.Helper()
	want := h.read(rev)
	key, left := []byte{0}, len(want)
	for {
		resp, err := f.store.Range(context.Background(), &pb.RangeRequest{Key: key, RangeEnd: []byte{0}, Revision: rev, Limit: 7}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if resp.Count != int64(left) || resp.More != (left > 7) {
			t.Fatalf("page at %q of revision %d: count %d more %v, want %d left", key, rev, resp.Count, resp.More, left)
		}
		left -= len(resp.KVs)
		if !resp.More {
			return
		}
		last, err := wire.ParseKeyValue(resp.KVs[len(resp.KVs)-1])
		if err != nil {
			t.Fatal(err)
		}
		key = append(slices.Clone(last.Key), 0)
	}
}

// TestLeases covers attachment, revocation in one revision, and recovery.
func TestLeases(t *testing.T) {
	f := newFixture(t, nil)
	grant := func(id, ttl int64) error {
		_, err := f.apply(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: id, TTL: ttl}})
		return err
	}
	if err := grant(1, 60); err != nil {
		t.Fatal(err)
	}
	for want, err := range map[error]error{
		ErrLeaseExists:      grant(1, 5),
		ErrLeaseNotFound:    grant(0, 5),
		ErrLeaseTTLTooLarge: grant(2, MaxLeaseTTL+1),
	} {
		if !isError(err, want) {
			t.Errorf("grant: %v, want %v", err, want)
		}
	}
	leased := func(key string, id int64) *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Lease: id}}
	}
	if _, err := f.apply(leased("x", 9)); !isError(err, ErrLeaseNotFound) {
		t.Errorf("put with an unknown lease: %v", err)
	}
	f.must(leased("a", 1))
	f.must(leased("b", 1))
	f.must(leased("c", 1))
	f.must(put("c", "free")) // detaches
	f.must(del("b", ""))
	f.must(leased("b", 1))
	f.must(&pb.InternalRaftRequest{LeaseCheckpoint: &pb.LeaseCheckpointRequest{Checkpoints: []*pb.LeaseCheckpoint{{ID: 1, Remaining_TTL: 40}}}})
	f.reopen()
	if l, ok := f.store.Lease(1); !ok || l != (Lease{ID: 1, TTL: 60, Remaining: 40}) {
		t.Fatalf("lease after restart: %+v %v", l, ok)
	}
	if got := f.store.LeaseKeys(1); !slices.Equal(got, []string{"a", "b"}) {
		t.Fatalf("keys after restart: %v", got)
	}
	before := f.store.Revision()
	f.must(&pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 1}})
	if got := f.store.Revision(); got != before+1 {
		t.Errorf("revoking moved the revision from %d to %d", before, got)
	}
	if got := f.read(0, "\x00", "\x00"); !slices.Equal(got, []string{"c=free@5/2"}) {
		t.Errorf("left after revoking: %v", got)
	}
	f.reopen()
	if got := f.store.Leases(); len(got) != 0 {
		t.Errorf("leases after restart: %v", got)
	}
}

// TestReplay applies entries again that SQLite has already: nothing changes.
func TestReplay(t *testing.T) {
	f := newFixture(t, nil)
	var log []Entry
	for i := range 20 {
		e := f.entry(put(fmt.Sprintf("k%d", i%5), fmt.Sprint(i)))
		log = append(log, e)
	}
	if _, err := f.store.Apply(log, nil); err != nil {
		t.Fatal(err)
	}
	before, err := f.store.HashKV(context.Background(), 0)
	if err != nil {
		t.Fatal(err)
	}
	f.reopen()
	if _, err := f.store.Apply(log, nil); err != nil {
		t.Fatal(err)
	}
	after, err := f.store.HashKV(context.Background(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if before != after {
		t.Errorf("hash %+v before and %+v after replay", before, after)
	}
}

// TestTimes checks that a write has the time of its proposer, and that one without a time has that of applying it.
func TestTimes(t *testing.T) {
	f := newFixture(t, nil)
	raw, err := proto.Marshal(&pb.PutRequest{Key: []byte("a"), Value: []byte("1")})
	if err != nil {
		t.Fatal(err)
	}
	f.index++
	proposed := Entry{Index: f.index, Term: 1, Data: wire.AppendInternal(nil, wire.EntryHeader{ID: f.index, Time: 1797942000123}, wire.KindPut, raw)}
	if _, err := f.store.Apply([]Entry{proposed}, nil); err != nil {
		t.Fatal(err)
	}
	before := time.Now().UnixMilli()
	f.must(del("a", ""))
	after := time.Now().UnixMilli()
	f.reopen()
	var times []int64
	err = f.store.db.now().Scan(t.Context(), 1, func(r sqldb.Row) error {
		times = append(times, r.Time)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(times) != 2 || times[0] != 1797942000123 || -times[1] < before || -times[1] > after {
		t.Fatalf("the writes have the times %d, want 1797942000123 and one from %d to %d, negative", times, before, after)
	}
}

// TestReadsBesideAHash reads values from SQLite, for a client and for apply, while a hash of the history reads there.
func TestReadsBesideAHash(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.CacheBytes, o.DB.ReadConns = 1, 1 })
	f.must(put("k", "1"))
	if _, err := f.store.Persist(t.Context()); err != nil {
		t.Fatal(err)
	}
	write := f.entry(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("k"), PrevKv: true}})
	err := within(t, "a read beside a hash", func() error {
		return f.store.readAll(t.Context(), func(ctx context.Context, _ *sqldb.View) error {
			if _, err := f.store.Range(ctx, &pb.RangeRequest{Key: []byte("k")}, nil); err != nil {
				return err
			}
			_, err := f.store.Apply([]Entry{write}, nil)
			return err
		})
	})
	if misses := f.store.Stats().CacheMisses; err != nil || misses != 2 {
		t.Errorf("%d values were read from SQLite, want 2; %v", misses, err)
	}
}

// TestReadsEarlierWritesBeforeCommit reads versions that were replaced before SQLite had their rows.
func TestReadsEarlierWritesBeforeCommit(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.DB.CommitInterval = time.Hour })
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("k"), Revision: 2}}}
	out, err := f.store.Apply([]Entry{
		f.entry(put("k", "first")),
		f.entry(put("k", "second")),
		f.entry(&pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{read}}}),
		f.entry(del("k", "")),
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	first, second := []string{"k=first@2/1"}, []string{"k=second@3/2"}
	if got := kvStrings(t, out[2].Response.(*wire.TxnResponse).Responses[0].Range); !slices.Equal(got, first) {
		t.Errorf("a transaction in the same batch reads %v", got)
	}
	for _, state := range []string{"before", "after"} {
		if got := f.read(2, "k", ""); !slices.Equal(got, first) {
			t.Errorf("%s the commit, revision 2 has %v", state, got)
		}
		if got := f.read(3, "k", "l"); !slices.Equal(got, second) {
			t.Errorf("%s the commit, revision 3 has %v", state, got)
		}
		if committed := f.store.cache.Committed(); (committed > 0) != (state == "after") {
			t.Fatalf("%s the commit, SQLite has row %d", state, committed)
		}
		if _, err := f.store.Persist(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
