// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"keelson.io/keelson/etcdapi/codec"
	"keelson.io/keelson/sqlstore/wire"
)

// speller makes messages of any type, and encodes them in the many ways that protobuf allows. It follows the
// descriptors, so that it covers a field as soon as etcd's API has it.
type speller struct {
	*rand.Rand
	rarity int // one of so many chances for an unusual spelling is taken
}

func (s *speller) unusual() bool { return s.IntN(s.rarity) == 0 }

// fill gives random values to some fields of m. Messages nest depth levels below it.
func (s *speller) fill(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case s.IntN(2) == 0: // it stays unset
		case f.Message() != nil && depth == 0: // it would nest too deep
		case f.IsList():
			list := m.Mutable(f).List()
			for range s.IntN(3) {
				list.Append(s.value(f, list.NewElement(), depth))
			}
		default:
			m.Set(f, s.value(f, m.NewField(f), depth))
		}
	}
}

// value returns a random value of a field, whose zero value is given.
func (s *speller) value(f protoreflect.FieldDescriptor, zero protoreflect.Value, depth int) protoreflect.Value {
	number := []int64{0, 1, 2, 3, 77, -1, 1 << 40}[s.IntN(7)]
	text := []string{"", "a", "b", "\x00", string(bytes.Repeat([]byte("long"), 40))}[s.IntN(5)]
	switch f.Kind() {
	case protoreflect.MessageKind:
		s.fill(zero.Message(), max(depth-1, 0))
		return zero
	case protoreflect.BoolKind:
		return protoreflect.ValueOf(number > 0)
	case protoreflect.EnumKind:
		return protoreflect.ValueOf(protoreflect.EnumNumber(number))
	case protoreflect.Uint64Kind:
		return protoreflect.ValueOf(uint64(number))
	case protoreflect.StringKind:
		return protoreflect.ValueOf(text)
	case protoreflect.BytesKind:
		return protoreflect.ValueOf([]byte(text))
	}
	return protoreflect.ValueOf(number)
}

// spell returns bytes that protobuf decodes as m.
func (s *speller) spell(m proto.Message) []byte {
	s.rarity = []int{3, 10, 50}[s.IntN(3)] // a single unusual spelling must be noticed, too
	return s.message(m.ProtoReflect())
}

func (s *speller) message(m protoreflect.Message) []byte {
	var parts, oneof [][]byte
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); f.ContainingOneof() != nil {
			oneof = append(oneof, s.field(m, f))
		} else {
			parts = append(parts, s.field(m, f))
		}
	}
	parts = append(parts, oneof...)
	if s.unusual() { // fields that only a newer etcd knows
		group := protowire.AppendTag(protowire.AppendTag(nil, 71, protowire.StartGroupType), 71, protowire.EndGroupType)
		parts = append(parts, [][]byte{s.varint(s.tag(nil, 70, protowire.VarintType), 1), group}[s.IntN(2)])
	}
	if s.unusual() {
		s.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	}
	return slices.Concat(parts...)
}

// field returns all occurrences of a field.
func (s *speller) field(m protoreflect.Message, f protoreflect.FieldDescriptor) (b []byte) {
	if s.unusual() { // with another wire type, it is unknown
		b = protowire.AppendFixed32(s.tag(b, f.Number(), protowire.Fixed32Type), 7)
	}
	switch {
	case f.IsList():
		list := m.Get(f).List()
		for i := range list.Len() {
			b = s.occurrence(b, f, list.Get(i))
		}
		return b
	case !m.Has(f) && f.HasPresence():
		return b
	case !m.Has(f) && !s.unusual(): // otherwise its zero value is written
		return b
	}
	if oneof := f.ContainingOneof(); oneof != nil && s.unusual() { // the last case counts
		if other := oneof.Fields().Get(s.IntN(oneof.Fields().Len())); other != f {
			b = s.occurrence(b, other, s.value(other, m.NewField(other), 0))
		}
	}
	if f.Message() == nil && s.unusual() { // the last value counts
		b = s.occurrence(b, f, s.value(f, m.NewField(f), 0))
	}
	b = s.occurrence(b, f, m.Get(f))
	if f.Message() != nil && s.unusual() { // messages are merged
		b = s.varint(s.tag(b, f.Number(), protowire.BytesType), 0)
	}
	return b
}

func (s *speller) occurrence(b []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) []byte {
	var content []byte
	var number uint64
	switch v := v.Interface().(type) {
	case protoreflect.Message:
		content = append([]byte{}, s.message(v)...)
	case []byte:
		content = append([]byte{}, v...)
	case string:
		content = append([]byte{}, v...)
	case bool:
		if number = protowire.EncodeBool(v); s.unusual() {
			number <<= s.IntN(64)
		}
	case protoreflect.EnumNumber:
		if number = uint64(v); s.unusual() {
			number = uint64(uint32(v)) | s.Uint64N(2)<<32 // only 32 bits count
		}
	case int64:
		number = uint64(v)
	case uint64:
		number = v
	}
	if content == nil {
		return s.varint(s.tag(b, f.Number(), protowire.VarintType), number)
	}
	return append(s.varint(s.tag(b, f.Number(), protowire.BytesType), uint64(len(content))), content...)
}

func (s *speller) tag(b []byte, n protowire.Number, t protowire.Type) []byte {
	return s.varint(b, protowire.EncodeTag(n, t))
}

// varint appends a number, at times with a byte more than it needs.
func (s *speller) varint(b []byte, v uint64) []byte {
	b = protowire.AppendVarint(b, v)
	if v < 1<<63 && s.unusual() {
		b[len(b)-1] |= 0x80
		b = append(b, 0)
	}
	return b
}

// However a client spells a request, the log gets its canonical bytes. That holds for every request that an entry can
// have, with every field at any depth.
func TestOnlyCanonicalBytesEnterTheLog(t *testing.T) {
	t.Parallel()
	entry := new(pb.InternalRaftRequest).ProtoReflect()
	fields := entry.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.Message() == nil {
			continue
		}
		s := &speller{Rand: rand.New(rand.NewPCG(1, uint64(f.Number())))}
		for range 200 + 300*f.Message().Fields().Len() {
			request := entry.NewField(f).Message().Interface()
			s.fill(request.ProtoReflect(), s.IntN(7))
			sent := s.spell(request)
			kind := wire.Kind(f.Number())
			canonical, err := proto.Marshal(request)
			if err != nil {
				t.Fatal(err)
			}
			got := entryOf(t, kind, request, sent)
			want := wire.AppendInternal(nil, wire.EntryHeader{}, kind, canonical)
			if !bytes.Equal(got, want) {
				t.Fatalf("%s {%v}, sent as %x, has the entry %x, want %x", f.Name(), request, sent, got, want)
			}
		}
	}
}

// entryOf returns the entry that a server makes of a client's bytes. They are a message of the same type as like.
func entryOf(t *testing.T, kind wire.Kind, like proto.Message, sent []byte) []byte {
	t.Helper()
	var into any
	switch kind {
	case wire.KindPut:
		into = new(codec.Put)
	case wire.KindDeleteRange:
		into = new(codec.DeleteRange)
	case wire.KindTxn:
		into = new(codec.Txn)
	default:
		into = like.ProtoReflect().New().Interface()
	}
	if err := (codec.Codec{}).Unmarshal(mem.BufferSlice{mem.SliceBuffer(sent)}, into); err != nil {
		t.Fatalf("%x: %v", sent, err)
	}
	if r, ok := into.(interface{ Entry(wire.EntryHeader) []byte }); ok {
		return r.Entry(wire.EntryHeader{})
	}
	raw, err := proto.Marshal(into.(proto.Message))
	if err != nil {
		t.Fatal(err)
	}
	return wire.AppendInternal(nil, wire.EntryHeader{}, kind, raw)
}
