// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package codec

import (
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/wire"
)

// Range is a decoded RangeRequest with its encoding.
type Range struct {
	Raw []byte
	Msg pb.RangeRequest
}

// Put is a decoded PutRequest with its encoding.
type Put struct {
	Raw  []byte
	Msg  pb.PutRequest
	room room
}

// DeleteRange is a decoded DeleteRangeRequest with its encoding.
type DeleteRange struct {
	Raw  []byte
	Msg  pb.DeleteRangeRequest
	room room
}

// Txn is a decoded TxnRequest with its encoding.
type Txn struct {
	Raw []byte
	Msg pb.TxnRequest
	// TooManyParts says that the transaction exceeds Codec.MaxTxnParts. Msg is empty then. An error of the codec would
	// reach the client as an internal one.
	TooManyParts bool

	room   room
	memory wire.TxnMemory
}

// rawRequest is another request that keeps its bytes.
type rawRequest interface {
	// unmarshal copies data and decodes the copy.
	unmarshal(data mem.BufferSlice) error
}

func (r *Range) unmarshal(data mem.BufferSlice) error {
	r.Raw = data.Materialize()
	if err := wire.UnmarshalRange(r.Raw, &r.Msg); !errors.Is(err, wire.ErrAmbiguous) {
		return err
	}
	return nil // only this member reads the bytes
}

func (r *Put) unmarshal(data mem.BufferSlice) error {
	r.Raw = r.room.fill(data)
	return settle(wire.UnmarshalPut(r.Raw, &r.Msg), &r.Msg, &r.Raw, &r.room)
}

func (r *DeleteRange) unmarshal(data mem.BufferSlice) error {
	r.Raw = r.room.fill(data)
	return settle(wire.UnmarshalDeleteRange(r.Raw, &r.Msg), &r.Msg, &r.Raw, &r.room)
}

func (r *Txn) unmarshal(data mem.BufferSlice, maxParts int) error {
	r.Raw = r.room.fill(data)
	err := wire.UnmarshalTxn(r.Raw, &r.Msg, maxParts, &r.memory)
	if errors.Is(err, wire.ErrTooManyParts) {
		r.Msg.Reset()
		r.TooManyParts = true
		return nil
	}
	return settle(err, &r.Msg, &r.Raw, &r.room)
}

// settle returns the error of decoding m. If m's bytes are ambiguous, it replaces them by the encoding of what was
// decoded, because they may become a log entry that all members must read alike.
func settle(err error, m proto.Message, raw *[]byte, room *room) error {
	if !errors.Is(err, wire.ErrAmbiguous) {
		return err
	}
	room.around = nil
	*raw, err = proto.Marshal(m)
	return err
}

// Entry returns the raft entry that proposes the request under this header. The result is that of wire.AppendInternal,
// but the first call builds the entry around Raw, without a copy. Later calls don't change that entry.
func (r *Put) Entry(h wire.EntryHeader) []byte { return r.room.entry(r.Raw, h, wire.KindPut) }

// Entry is Put.Entry for this request.
func (r *DeleteRange) Entry(h wire.EntryHeader) []byte {
	return r.room.entry(r.Raw, h, wire.KindDeleteRange)
}

// Entry is Put.Entry for this request.
func (r *Txn) Entry(h wire.EntryHeader) []byte { return r.room.entry(r.Raw, h, wire.KindTxn) }

// Release says that nobody will read an entry of the request any more. Another request then gets the bytes, as soon as
// the server's interceptor has returned. Without Release they are left to the garbage collector.
func (r *Put) Release() { r.room.released = true }

// Release is Put.Release for this request.
func (r *Txn) Release() { r.room.released = true }

func (r *Put) recycle() { r.room.recycle() }
func (r *Txn) recycle() { r.room.recycle() }
