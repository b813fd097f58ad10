// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package codec_test

import (
	"bytes"
	"context"
	"runtime"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // grpc's own codec, to compare with
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/etcdapi/codec"
	"keelson.io/keelson/sqlstore/wire"
)

// Responses with lengths around the limits between the kinds of buffers must be encoded completely, also into buffers
// with old content.
func TestMarshalAtEveryBufferSize(t *testing.T) {
	var c codec.Codec
	lengths := []int{0, 1, 50, 60, 70, 80, 81, 82, 83, 84, 85, 86, 87, 88, 89, 90, 100}
	for _, bound := range []int{1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20} {
		for delta := -8; delta <= 1; delta++ {
			lengths = append(lengths, bound+delta)
		}
	}
	for round := range 2 {
		for _, length := range lengths {
			message := &wire.PutResponse{PrevKV: bytes.Repeat([]byte{byte(round + length)}, length)}
			data, err := c.Marshal(message)
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(data.Materialize(), encode(message)) {
				t.Fatalf("round %d: wrong bytes with a value of %d", round, length)
			}
			data.Free()

			request := &pb.PutRequest{Value: message.PrevKV}
			if data, err = c.Marshal(request); err != nil {
				t.Fatal(err)
			}
			if want, err := proto.Marshal(request); err != nil || !bytes.Equal(data.Materialize(), want) {
				t.Fatalf("round %d: wrong bytes of a protobuf message with a value of %d (%v)", round, length, err)
			}
			data.Free()
		}
	}
}

// TestChunksAreCopied changes the key-values of a chunk after it was encoded, as the store does.
func TestChunksAreCopied(t *testing.T) {
	for _, length := range []int{10, 10_000, 3 << 20} {
		kv := bytes.Repeat([]byte{1}, length)
		message := &wire.RangeStreamResponse{Range: wire.RangeResponse{KVs: [][]byte{kv}}}
		want := encode(message)
		data, err := codec.Codec{}.Marshal(message)
		if err != nil {
			t.Fatal(err)
		}
		clear(kv)
		if !bytes.Equal(data.Materialize(), want) {
			t.Errorf("a chunk with %d bytes changes with its key-value", length)
		}
		data.Free()
	}
}

func TestForeignTypesAreRefused(t *testing.T) {
	var c codec.Codec
	if data, err := c.Marshal("text"); err == nil {
		t.Errorf("text was marshaled to %x", data.Materialize())
	}
	if err := c.Unmarshal(nil, new(string)); err == nil {
		t.Error("a string was unmarshaled")
	}
	if c.Name() != "proto" {
		t.Errorf("name is %q", c.Name())
	}
}

// A request must not change when grpc uses its buffer for the next one.
func TestRequestOwnsItsBytes(t *testing.T) {
	wireBytes, err := proto.Marshal(&pb.PutRequest{Key: []byte("key"), Value: []byte("value")})
	if err != nil {
		t.Fatal(err)
	}
	var c codec.Codec
	for _, parts := range []mem.BufferSlice{
		{mem.SliceBuffer(wireBytes)},
		{mem.SliceBuffer(wireBytes[:3]), mem.SliceBuffer(wireBytes[3:])},
	} {
		var r codec.Put
		if err := c.Unmarshal(parts, &r); err != nil {
			t.Fatal(err)
		}
		saved := bytes.Clone(wireBytes)
		clear(wireBytes)
		if string(r.Msg.Key) != "key" || string(r.Msg.Value) != "value" || !bytes.Equal(r.Raw, saved) {
			t.Errorf("request became %v", &r.Msg)
		}
		copy(wireBytes, saved)
	}
}

// A request that was refused may be proposed again while its first entry is still sent to other members.
func TestEntriesDoNotChange(t *testing.T) {
	raw, err := proto.Marshal(&pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte("key")}}})
	if err != nil {
		t.Fatal(err)
	}
	var r codec.Txn
	if err := (codec.Codec{}).Unmarshal(mem.BufferSlice{mem.SliceBuffer(raw)}, &r); err != nil {
		t.Fatal(err)
	}
	var entries [][]byte
	for id := range uint64(3) {
		entries = append(entries, r.Entry(wire.EntryHeader{ID: id + 1}))
	}
	for i, got := range entries {
		if want := wire.AppendInternal(nil, wire.EntryHeader{ID: uint64(i) + 1}, wire.KindTxn, raw); !bytes.Equal(got, want) {
			t.Errorf("entry %d is %x, want %x", i+1, got, want)
		}
	}
}

// An etcd 3.5 or 3.6 can't apply an entry that has a known field with another wire type. If an operation has two puts,
// it takes the second one, while protobuf merges them. So entries must have what was decoded, not what the client sent.
func TestAmbiguousRequests(t *testing.T) {
	putOp := func(parts ...string) []byte { // a transaction with one operation
		var op []byte
		for _, part := range parts {
			op = protowire.AppendString(append(op, 2<<3|2), part)
		}
		return protowire.AppendBytes([]byte{2<<3 | 2}, op)
	}
	const key, value, lease = "\x0a\x01a", "\x12\x01b", "\x18\x07"
	const wrongType = "\x1a\x00" // field 3, which is a varint in each request, as bytes
	for name, c := range map[string]struct {
		kind       wire.Kind
		sent, want []byte
		request    interface{ Entry(wire.EntryHeader) []byte }
	}{
		"put":          {wire.KindPut, []byte(key + wrongType + value), []byte(key + value), new(codec.Put)},
		"delete range": {wire.KindDeleteRange, []byte(wrongType + key), []byte(key), new(codec.DeleteRange)},
		"inner put":    {wire.KindTxn, putOp(wrongType + key), putOp(key), new(codec.Txn)},
		"two puts":     {wire.KindTxn, putOp(key+lease, value), putOp(key + value + lease), new(codec.Txn)},
	} {
		if err := (codec.Codec{}).Unmarshal(mem.BufferSlice{mem.SliceBuffer(c.sent)}, c.request); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		h := wire.EntryHeader{ID: 9}
		if got, want := c.request.Entry(h), wire.AppendInternal(nil, h, c.kind, c.want); !bytes.Equal(got, want) {
			t.Errorf("%s: the entry is %x, want %x", name, got, want)
		}
	}
	grant := new(pb.LeaseGrantRequest) // encoded by etcdapi
	if err := (codec.Codec{}).Unmarshal(mem.BufferSlice{mem.SliceBuffer("\x0a\x00\x10\x07")}, grant); err != nil {
		t.Fatal(err)
	}
	if got, err := proto.Marshal(grant); err != nil || string(got) != "\x10\x07" {
		t.Errorf("lease grant: encoded as %x (%v)", got, err)
	}
}

// A part of a transaction may be two bytes long, and takes more than a hundred in memory. If there are too many, the
// transaction must be refused before they take any.
func TestTransactionsAreBounded(t *testing.T) {
	const parts, memory = 1000, 1 << 20
	txn := func(field byte, part []byte, n int) []byte {
		return bytes.Repeat(protowire.AppendBytes([]byte{field<<3 | 2}, part), n)
	}
	inner := protowire.AppendBytes([]byte{4<<3 | 2}, txn(1, nil, parts/10-1)) // an operation with comparisons
	for name, c := range map[string]struct {
		request []byte
		refused bool
	}{
		"as many as allowed": {append(txn(2, inner, 9), txn(3, nil, parts/10)...), false},
		"one more":           {append(txn(2, inner, 9), txn(3, nil, parts/10+1)...), true},
		"comparisons":        {txn(1, nil, 100*parts), true},
		"operations":         {txn(2, nil, 100*parts), true},
		"in transactions":    {txn(3, inner, 1000), true},
	} {
		var r codec.Txn
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := codec.Codec{MaxTxnParts: parts}.Unmarshal(mem.BufferSlice{mem.SliceBuffer(c.request)}, &r)
		runtime.ReadMemStats(&after)
		if err != nil || r.TooManyParts != c.refused {
			t.Errorf("%s: refused %t, want %t (%v)", name, r.TooManyParts, c.refused, err)
		}
		if took := after.TotalAlloc - before.TotalAlloc; took > memory {
			t.Errorf("%s: a request of %d bytes took %d", name, len(c.request), took)
		}
	}
}

// If a client cancels its request at the wrong moment, grpc drops the response without returning the buffer. The memory
// must not count as taken from then on.
func TestDroppedResponses(t *testing.T) {
	for name, kvs := range map[string][][]byte{"in one buffer": keyValues(1, 2000), "in parts": keyValues(1000, 2000)} {
		sent := make(chan struct{})
		if _, err := (codec.Codec{}).Marshal(&wire.RangeResponse{KVs: kvs, Sent: func() { close(sent) }}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for waiting := true; waiting; {
			runtime.GC()
			select {
			case <-sent:
				waiting = false
			case <-time.After(time.Millisecond):
			case <-ctx.Done():
				t.Fatalf("a response %s was dropped, and Sent is not called", name)
			}
		}
	}
}

// Pooled buffers are not tested, because the content of the pools depends on the garbage collector.
func TestAllocations(t *testing.T) {
	var c codec.Codec
	response := &wire.PutResponse{Header: header}
	if n := testing.AllocsPerRun(100, func() {
		data, err := c.Marshal(response)
		if err != nil {
			t.Fatal(err)
		}
		data.Free()
	}); n > 1 {
		t.Errorf("marshaling a put's response takes %v allocations, want 1", n)
	}
	raw, err := proto.Marshal(&pb.PutRequest{Key: []byte("key"), Value: make([]byte, 1000)})
	if err != nil {
		t.Fatal(err)
	}
	parts := mem.BufferSlice{mem.SliceBuffer(raw)}
	if n := testing.AllocsPerRun(100, func() {
		r := new(codec.Put)
		if err := c.Unmarshal(parts, r); err != nil {
			t.Fatal(err)
		}
		r.Entry(wire.EntryHeader{ID: 9})
	}); n > 2 {
		t.Errorf("a put's request and entry take %v allocations, want 2", n)
	}
}

// The benchmarks compare with grpc's own codec and etcd's structs. Responses take turns, so that they do not come from
// the processor's cache.

func benchmarkMarshal(b *testing.B, messages []*wire.RangeResponse) {
	var structs []*pb.RangeResponse
	for _, m := range messages {
		s := new(pb.RangeResponse)
		if err := proto.Unmarshal(encode(m), s); err != nil {
			b.Fatal(err)
		}
		structs = append(structs, s)
	}
	run := func(c encoding.CodecV2, message func(i int) any) func(*testing.B) {
		return func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				data, err := c.Marshal(message(i % len(messages)))
				if err != nil {
					b.Fatal(err)
				}
				data.Free()
			}
		}
	}
	b.Run("codec", run(codec.Codec{}, func(i int) any { return messages[i] }))
	b.Run("grpc", run(encoding.GetCodecV2("proto"), func(i int) any { return structs[i] }))
}

func pages(n, items, length int) []*wire.RangeResponse {
	var list []*wire.RangeResponse
	for range n {
		list = append(list, &wire.RangeResponse{Header: header, KVs: keyValues(items, length), Count: 20000, More: true})
	}
	return list
}

func BenchmarkMarshalGet(b *testing.B)      { benchmarkMarshal(b, pages(1000, 1, 320)) }
func BenchmarkMarshalPage(b *testing.B)     { benchmarkMarshal(b, pages(40, 500, 1024)) }
func BenchmarkMarshalKeysPage(b *testing.B) { benchmarkMarshal(b, pages(40, 500, 0)) }
func BenchmarkMarshalList(b *testing.B)     { benchmarkMarshal(b, pages(2, 20000, 1024)) }

func BenchmarkUnmarshalPut(b *testing.B) {
	raw, err := proto.Marshal(&pb.PutRequest{Key: []byte("/registry/pods/default/000001"), Value: make([]byte, 1024)})
	if err != nil {
		b.Fatal(err)
	}
	parts := mem.BufferSlice{mem.SliceBuffer(raw)}
	b.Run("codec", func(b *testing.B) { // with its entry
		b.ReportAllocs()
		for b.Loop() {
			r := new(codec.Put)
			if err := (codec.Codec{}).Unmarshal(parts, r); err != nil {
				b.Fatal(err)
			}
			r.Entry(wire.EntryHeader{ID: 1 << 60})
		}
	})
	b.Run("grpc", func(b *testing.B) {
		c := encoding.GetCodecV2("proto")
		b.ReportAllocs()
		for b.Loop() {
			r := new(pb.PutRequest)
			if err := c.Unmarshal(parts, r); err != nil {
				b.Fatal(err)
			}
			if _, err := proto.Marshal(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 1 << 60}, Put: r}); err != nil {
				b.Fatal(err)
			}
		}
	})
}
