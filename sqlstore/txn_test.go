// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/wire"
)

// TestPutKeepsDeleted has transactions delete a key and put it again with the value or lease that it had. An error must
// come before the first write.
func TestPutKeepsDeleted(t *testing.T) {
	txn := func(ops ...*pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Success: ops} }
	nested := func(ops ...*pb.RequestOp) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: txn(ops...)}}
	}
	deleteFrom := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{
			RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte{0}},
		}}
	}
	putOp := func(r *pb.PutRequest) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	}
	keepValue := putOp(&pb.PutRequest{Key: []byte("b"), IgnoreValue: true})
	keepLease := putOp(&pb.PutRequest{Key: []byte("b"), IgnoreLease: true, Value: []byte("2"), PrevKv: true})
	for name, c := range map[string]struct {
		txn  *pb.TxnRequest
		want []string // nil: the transaction fails
	}{
		"value":               {txn(deleteFrom("a"), keepValue), nil},
		"lease":               {txn(deleteFrom("a"), keepLease), nil},
		"from the key itself": {txn(deleteFrom("b"), deleteFrom("c"), keepValue), nil},
		"nested put":          {txn(deleteFrom("a"), nested(keepValue)), nil},
		"nested deletion":     {txn(nested(deleteFrom("a")), keepLease), nil},
		"both nested":         {txn(nested(deleteFrom("a")), nested(nested(keepValue))), nil},
		"a higher key":        {txn(deleteFrom("b\x00"), keepValue), []string{"b=1@3/2"}},
		"deletion after put":  {txn(keepValue, deleteFrom("c")), []string{"b=1@3/2"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil)
			f.must(put("b", "1"))
			_, err := f.apply(&pb.InternalRaftRequest{Txn: c.txn})
			want := c.want
			if want == nil {
				want = []string{"b=1@2/1"}
				if !isError(err, ErrKeyNotFound) {
					t.Errorf("error %v, want %v", err, ErrKeyNotFound)
				}
			} else if err != nil {
				t.Error(err)
			}
			if got := f.read(0, "\x00", "\x00"); !slices.Equal(got, want) {
				t.Errorf("afterwards the store has %v, want %v", got, want)
			}
		})
	}
}

// TestValuesForNobody applies requests for whose responses nobody waits. No value may be read for them.
func TestValuesForNobody(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.CacheBytes = 1 })
	for _, key := range []string{"a", "b", "c"} {
		f.must(put(key, "1"))
	}
	f.reopen()
	all := []byte{0}
	txn := func() *pb.InternalRaftRequest {
		return &pb.InternalRaftRequest{Txn: &pb.TxnRequest{Success: []*pb.RequestOp{
			{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("a"), Value: []byte("2"), PrevKv: true}}},
			{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: all, RangeEnd: all}}},
			{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("c"), PrevKv: true}}},
		}}}
	}
	for _, awaited := range []bool{false, true} {
		before := f.store.Stats()
		out, err := f.store.Apply([]Entry{f.entry(txn())}, func(id uint64) bool { return awaited && id == f.index })
		if err != nil || out[0].Err != nil {
			t.Fatal(err, out[0].Err)
		}
		after := f.store.Stats()
		read := after.CacheHits + after.CacheMisses - before.CacheHits - before.CacheMisses
		resp := out[0].Response.(*wire.TxnResponse).Responses
		if !awaited {
			if read != 0 || resp[2].DeleteRange.Deleted != 1 {
				t.Errorf("for nobody %d values were read, and the response is %+v", read, resp)
			}
			continue
		}
		if got, want := kvStrings(t, resp[1].Range), []string{"a=2@6/3", "b=1@3/1"}; read == 0 || !slices.Equal(got, want) {
			t.Errorf("%d values were read, and the response has %v, want %v", read, got, want)
		}
	}
}

// TestCompareManyValues compares ranges that are larger than what a comparison may load at a time. It must end at the
// first page with a value for which it does not hold.
func TestCompareManyValues(t *testing.T) {
	f := newFixture(t, nil)
	const keys = 8
	for i := range keys {
		f.must(put(string(rune('a'+i)), strings.Repeat(string(rune('a'+i)), comparedBytes/2)))
	}
	for value, want := range map[string]struct {
		holds bool
		most  int64 // values that may be loaded
	}{
		"b": {false, 2},
		"z": {true, keys},
	} {
		txn := &pb.TxnRequest{Compare: []*pb.Compare{{
			Key: []byte{0}, RangeEnd: []byte{0}, Target: pb.Compare_VALUE, Result: pb.Compare_LESS,
			TargetUnion: &pb.Compare_Value{Value: []byte(value)},
		}}}
		for name, run := range map[string]func() (any, error){
			"apply": func() (any, error) { return f.apply(&pb.InternalRaftRequest{Txn: txn}) },
			"read":  func() (any, error) { return f.store.ReadTxn(t.Context(), txn) },
		} {
			before := f.store.Stats()
			resp, err := run()
			if err != nil {
				t.Fatal(err)
			}
			after := f.store.Stats()
			loaded := after.CacheHits + after.CacheMisses - before.CacheHits - before.CacheMisses
			if holds := resp.(*wire.TxnResponse).Succeeded; holds != want.holds || loaded > want.most {
				t.Errorf("%s: with %q the comparison loaded %d values (at most %d are allowed) and was %t, want %t",
					name, value, loaded, want.most, holds, want.holds)
			}
		}
	}
}

// TestTxnsCounted checks that only transactions that run several operations count, as in etcd.
func TestTxnsCounted(t *testing.T) {
	f := newFixture(t, nil)
	write := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("a")}}}
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("a")}}}
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{read}}}}
	want := 0.0
	for _, ops := range [][]*pb.RequestOp{{}, {read}, {nested}, {read, nested}, {write}, {write, read}, {write, nested}} {
		txn := &pb.TxnRequest{Success: ops, Failure: []*pb.RequestOp{read, read}}
		if len(ops) > 1 {
			want++
		}
		if len(ops) > 0 && ops[0] == write {
			f.must(&pb.InternalRaftRequest{Txn: txn})
		} else if _, err := f.store.ReadTxn(t.Context(), txn); err != nil {
			t.Fatal(err)
		}
		if n := testutil.ToFloat64(f.store.opts.Metrics.Txns); n != want {
			t.Fatalf("%.0f transactions are counted after %v, want %.0f", n, ops, want)
		}
	}
}

// TestOperationsCounted checks that puts and deletions count as in etcd: a deletion is one operation, however many keys
// it finds, and the end of a lease is one for each key.
func TestOperationsCounted(t *testing.T) {
	f := newFixture(t, nil)
	f.must(&pb.InternalRaftRequest{LeaseGrant: &pb.LeaseGrantRequest{ID: 7, TTL: 100}})
	for _, key := range []string{"a", "b", "c"} {
		f.must(put(key, "value"))
		f.must(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("leased " + key), Lease: 7}})
	}
	m := f.store.opts.Metrics
	if puts, bytes := testutil.ToFloat64(m.Puts), testutil.ToFloat64(m.PutBytes); puts != 6 || bytes != 3*6+3*8 {
		t.Errorf("%.0f puts of %.0f bytes are counted, want 6 of 42", puts, bytes)
	}
	for _, test := range []struct {
		what    string
		request *pb.InternalRaftRequest
		want    float64
	}{
		{"a range of three keys", del("a", "d"), 1},
		{"a key that does not exist", del("a", ""), 2},
		{"a lease with three keys", &pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 7}}, 5},
	} {
		f.must(test.request)
		if n := testutil.ToFloat64(m.Deletes); n != test.want {
			t.Errorf("%.0f deletions are counted after that of %s, want %.0f", n, test.what, test.want)
		}
	}
}

// turnedContext calls a function of the test when a read of the database begins.
type turnedContext struct {
	context.Context
	turn func()
}

func (c turnedContext) Err() error {
	c.turn()
	return c.Context.Err()
}

// TestReadWhileCompacted compacts the newest version of a key, after a newer write, when it is about to be read. The
// client did not ask for a revision, so it must get the newer one.
func TestReadWhileCompacted(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.CacheBytes = 1 })
	f.must(put("a", "1"))
	f.reopen()
	ctx := turnedContext{t.Context(), sync.OnceFunc(func() {
		f.must(put("a", "2"))
		f.compact(3)
	})}
	resp, err := f.store.ReadTxn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("a")}}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if got := kvStrings(t, resp.Responses[0].Range); !slices.Equal(got, []string{"a=2@3/2"}) {
		t.Errorf("the transaction reads %v", got)
	}
}
