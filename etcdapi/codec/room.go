// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package codec

import (
	"google.golang.org/grpc/mem"

	"keelson.io/keelson/sqlstore/wire"
)

// userBytes is the space for a user in the header of an entry. An entry with a longer name is a copy.
const userBytes = 128

// room holds the bytes of a write with space around them, so that the entry that proposes them needs neither another
// buffer nor another copy.
type room struct {
	around   []byte  // nil when an entry was built in it
	pooled   *[]byte // nil for a short request
	released bool
}

// fill copies a request's bytes into the room and returns the copy.
func (r *room) fill(data mem.BufferSlice) []byte {
	end := wire.EntryHeadroom + data.Len()
	if size := end + wire.EntryTailroom; mem.IsBelowBufferPoolingThreshold(data.Len()) {
		*r = room{around: make([]byte, size)}
	} else {
		buf := buffers.Get(size + userBytes)
		*r = room{around: (*buf)[:size], pooled: buf}
	}
	raw := r.around[wire.EntryHeadroom:end:end]
	data.CopyTo(raw)
	return raw
}

// entry returns the entry of the request raw.
func (r *room) entry(raw []byte, h wire.EntryHeader, k wire.Kind) []byte {
	around := r.around
	r.around = nil // the entry may be in the log when the next one is made
	if around == nil {
		return wire.AppendInternal(nil, h, k, raw)
	}
	return wire.WrapInternal(around, h, k)
}

// recycle returns the bytes to the pool if they were released.
func (r *room) recycle() {
	if r.released && r.pooled != nil {
		buffers.Put(r.pooled)
		*r = room{}
	}
}
