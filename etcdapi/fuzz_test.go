// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"
	"io"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/sqlstore"
	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/watch"
	"keelson.io/keelson/sqlstore/wire"
	"keelson.io/keelson/test/model"
)

// Kinds of requests in the data of FuzzKeySpace.
const (
	fuzzPut = iota
	fuzzDelete
	fuzzRange
	fuzzTxn
	fuzzCompact
	fuzzWatch
	fuzzKinds
)

// FuzzKeySpace sends random requests to a store and to the model, and compares the answers. In the data each request is
// its kind, its length and its message.
func FuzzKeySpace(f *testing.F) {
	for _, script := range fuzzScripts() {
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		store, err := sqlstore.Open(t.Context(), sqlstore.Options{
			DB: sqldb.Options{Path: filepath.Join(t.TempDir(), "keelson.db"), Clock: clockwork.NewRealClock()},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close(t.Context())
		k := &keySpace{t: t, store: store, model: model.NewStore()}
		for len(data) > 1 {
			kind := data[0] % fuzzKinds
			message, n := protowire.ConsumeBytes(data[1:])
			if n < 0 {
				return
			}
			data = data[1+n:]
			k.ask(kind, message)
		}
		got, err := k.store.HashKV(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		want, err := k.model.HashKV(&pb.HashKVRequest{})
		if err != nil || got.Hash != want.Hash {
			t.Fatalf("hash %d, the model's is %d (%v)", got.Hash, want.Hash, err)
		}
	})
}

// keySpace is a store and its model.
type keySpace struct {
	t     *testing.T
	store *sqlstore.Store
	model *model.Store
	index uint64
}

// apply applies a request that passed its check as an entry.
func (k *keySpace) apply(check error, r *pb.InternalRaftRequest) (any, error) {
	if check != nil {
		return nil, check
	}
	k.index++
	r.Header = &pb.RequestHeader{ID: k.index}
	data, err := proto.Marshal(r)
	if err != nil {
		k.t.Fatal(err)
	}
	outcomes, err := k.store.Apply([]sqlstore.Entry{{Index: k.index, Term: 1, Data: data}}, nil)
	if err != nil {
		k.t.Fatal(err)
	}
	return outcomes[0].Response, outcomes[0].Err
}

// ask decodes a request, asks the store and the model, and compares.
func (k *keySpace) ask(kind byte, message []byte) {
	switch kind {
	case fuzzPut:
		r := new(pb.PutRequest)
		if proto.Unmarshal(message, r) == nil {
			got, err := k.apply(checkPut(r), &pb.InternalRaftRequest{Put: r})
			compare(k, r, new(pb.PutResponse), got, err, k.model.Put)
		}
	case fuzzDelete:
		r := new(pb.DeleteRangeRequest)
		if proto.Unmarshal(message, r) == nil {
			got, err := k.apply(checkDeleteRange(r), &pb.InternalRaftRequest{DeleteRange: r})
			compare(k, r, new(pb.DeleteRangeResponse), got, err, k.model.DeleteRange)
		}
	case fuzzRange:
		r := new(pb.RangeRequest)
		if proto.Unmarshal(message, r) == nil {
			var got any
			err := checkRange(r)
			if err == nil {
				got, err = k.store.Range(k.t.Context(), r, nil)
			}
			compare(k, r, new(pb.RangeResponse), got, err, k.model.Range)
		}
	case fuzzTxn:
		r := new(pb.TxnRequest)
		if proto.Unmarshal(message, r) == nil {
			got, err := k.txn(r)
			compare(k, r, new(pb.TxnResponse), got, err, k.model.Txn)
		}
	case fuzzCompact:
		r := new(pb.CompactionRequest)
		if proto.Unmarshal(message, r) == nil {
			_, err := k.apply(nil, &pb.InternalRaftRequest{Compaction: r})
			_, want := k.model.Compact(r)
			k.sameError(r, err, want)
		}
	case fuzzWatch:
		r := new(pb.WatchCreateRequest)
		if proto.Unmarshal(message, r) == nil {
			k.watch(r)
		}
	}
}

func (k *keySpace) txn(r *pb.TxnRequest) (any, error) {
	if err := checkTxn(r, model.MaxTxnOps); err != nil {
		return nil, err
	}
	if err := checkDuplicates(r); err != nil {
		return nil, err
	}
	if readOnly(r) {
		return k.store.ReadTxn(k.t.Context(), r)
	}
	return k.apply(nil, &pb.InternalRaftRequest{Txn: r})
}

func (k *keySpace) sameError(r proto.Message, got, want error) {
	k.t.Helper()
	if got != nil {
		got = grpcError(got)
	}
	g, w := status.Convert(got), status.Convert(want)
	if g.Code() != w.Code() || g.Message() != w.Message() {
		k.t.Fatalf("%T %v: error %v, the model's is %v", r, r, got, want)
	}
}

// compare compares the store's answer with the model's.
func compare[Req, Resp proto.Message](k *keySpace, r Req, decoded Resp, got any, err error, ask func(Req) (Resp, error)) {
	k.t.Helper()
	want, wantErr := ask(r)
	k.sameError(r, err, wantErr)
	if err != nil {
		return
	}
	if err := proto.Unmarshal(bytes.Join(wire.Scatter(got.(wire.Message)), nil), decoded); err != nil {
		k.t.Fatal(err)
	}
	if !proto.Equal(decoded, want) {
		k.t.Fatalf("%T %v at %d:\ngot  %v\nwant %v", r, r, k.model.Revision(), decoded, want)
	}
}

// watch opens a watch on a new stream and compares its answer and events with the model's.
func (k *keySpace) watch(r *pb.WatchCreateRequest) {
	ctx := testContext(k.t)
	want, watcher := k.model.NewWatchStream().Create(r)
	stream := k.store.NewWatchStream()
	defer stream.Close()
	request, err := watchRequest(r)
	if err == nil {
		_, err = stream.Watch(ctx, request)
	}
	if reason := ""; err != nil || want.Canceled {
		if err != nil {
			reason = watchCancelReason(err)
		}
		if reason != want.CancelReason {
			k.t.Fatalf("%v: refused with %q, by the model with %q", r, reason, want.CancelReason)
		}
		return
	}
	var events []*mvccpb.Event
	for created := false; !created || len(events) < len(watcher.Events) || watcher.Compacted != 0; {
		batch, err := stream.Next(ctx)
		if err != nil {
			k.t.Fatalf("%v: %d events of %d: %v", r, len(events), len(watcher.Events), err)
		}
		switch batch.Kind {
		case watch.Created:
			created = true
		case watch.Compacted:
			if batch.CompactRevision != watcher.Compacted {
				k.t.Fatalf("%v: compacted at %d, the model's at %d", r, batch.CompactRevision, watcher.Compacted)
			}
			return
		}
		for _, data := range batch.Events {
			event := new(mvccpb.Event)
			if err := proto.Unmarshal(data, event); err != nil {
				k.t.Fatal(err)
			}
			events = append(events, event)
		}
	}
	same := slices.EqualFunc(events, watcher.Events, func(a, b *mvccpb.Event) bool { return proto.Equal(a, b) })
	if !same {
		k.t.Fatalf("%v:\ngot  %v\nwant %v", r, events, watcher.Events)
	}
}

// fuzzScripts are requests of every kind, with values at their limits.
func fuzzScripts() [][]byte {
	type request struct {
		kind    byte
		message proto.Message
	}
	a, b := []byte("a"), []byte("b")
	op := func(r *pb.PutRequest) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	}
	remove := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: a, RangeEnd: []byte{0}, PrevKv: true}}}
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: a, RangeEnd: []byte{0}, Limit: 1, SortOrder: 2}}}
	txn := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: a, Result: pb.Compare_GREATER, Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: 0}}},
		Success: []*pb.RequestOp{op(&pb.PutRequest{Key: b, PrevKv: true}), read},
		Failure: []*pb.RequestOp{remove, op(&pb.PutRequest{Key: a})},
	}
	nested := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: txn}}, read}}
	all := []request{
		{fuzzPut, &pb.PutRequest{Key: a, Value: b}}, {fuzzPut, &pb.PutRequest{Key: b, Value: a, PrevKv: true}},
		{fuzzPut, &pb.PutRequest{Key: a, IgnoreValue: true, Lease: 7}}, {fuzzTxn, txn}, {fuzzTxn, nested},
		{fuzzRange, &pb.RangeRequest{Key: a, RangeEnd: []byte{0}, SortTarget: pb.RangeRequest_VALUE, SortOrder: pb.RangeRequest_DESCEND, Limit: 1}},
		{fuzzRange, &pb.RangeRequest{Key: a, Revision: math.MinInt64, MaxModRevision: -1, Limit: math.MaxInt64, KeysOnly: true}},
		{fuzzRange, &pb.RangeRequest{Key: a, RangeEnd: b, Revision: math.MaxInt64, CountOnly: true, Limit: math.MinInt64}},
		{fuzzWatch, &pb.WatchCreateRequest{Key: a, RangeEnd: []byte{0}, StartRevision: 1, PrevKv: true}},
		{fuzzWatch, &pb.WatchCreateRequest{Key: a, StartRevision: math.MaxInt64, WatchId: math.MinInt64}},
		{fuzzWatch, &pb.WatchCreateRequest{Key: b, RangeEnd: a, StartRevision: math.MinInt64}},
		{fuzzWatch, &pb.WatchCreateRequest{StartRevision: 2, RangeEnd: []byte{0}, Filters: []pb.WatchCreateRequest_FilterType{0, 1, 9}}},
		{fuzzDelete, &pb.DeleteRangeRequest{Key: a, RangeEnd: b, PrevKv: true}}, {fuzzCompact, &pb.CompactionRequest{Revision: 4}},
		{fuzzWatch, &pb.WatchCreateRequest{Key: a, RangeEnd: []byte{0}, StartRevision: 2}},
		{fuzzWatch, &pb.WatchCreateRequest{Key: a, RangeEnd: []byte{0}, StartRevision: 4, PrevKv: true}},
		{fuzzCompact, &pb.CompactionRequest{Revision: math.MaxInt64}}, {fuzzCompact, &pb.CompactionRequest{Revision: math.MinInt64}},
		{fuzzRange, &pb.RangeRequest{Key: a, RangeEnd: []byte{0}, Revision: 3}},
	}
	var scripts [][]byte
	var whole []byte
	for _, r := range all {
		data, err := proto.MarshalOptions{Deterministic: true}.Marshal(r.message)
		if err != nil {
			panic(err) // none of them is wrong
		}
		whole = protowire.AppendBytes(append(whole, r.kind), data)
		scripts = append(scripts, bytes.Clone(whole))
	}
	return scripts
}

// said is a member that answers all questions with the same answer.
type said struct {
	code int
	body []byte
}

func (s said) RoundTrip(*http.Request) (*http.Response, error) {
	header := http.Header{}
	header.Set(peerapi.ClusterIDHeader, "1")
	return &http.Response{StatusCode: s.code, Header: header, Body: io.NopCloser(bytes.NewReader(s.body))}, nil
}

// FuzzPeerAnswer gives the services random answers from another member.
func FuzzPeerAnswer(f *testing.F) {
	for _, body := range []string{
		`{"hash":1,"compact_revision":-1,"header":null}`, `[{"id":1,"peerURLs":["http://a:2380"]},null]`, `[null]`, `null`, `{"etcdcluster":"3.7.0"}`, "true", "",
	} {
		f.Add(http.StatusOK, []byte(body))
		f.Add(http.StatusNotFound, []byte(body))
	}
	f.Fuzz(func(t *testing.T, code int, body []byte) {
		ctx, peers := t.Context(), peerapi.NewClient(said{code, body})
		const url = "http://127.0.0.1:2380"
		// Errors are allowed, panics are not.
		_, _ = decodeHash(peerapi.Answer{Status: code, Body: body})
		_, _ = (&clusterService{peers: peers}).promoteAt(ctx, url, 1)
		leases := &leaseService{peers: peers}
		_, _ = leases.renewAt(ctx, url, 1)
		_, _ = leases.timeToLiveAt(ctx, url, &pb.LeaseTimeToLiveRequest{ID: 1})
	})
}
