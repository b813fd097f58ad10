// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package codec

import (
	"runtime"
	"sync"

	"google.golang.org/grpc/mem"
)

// smallSize is the length in bytes up to which a response shares one allocation with the BufferSlice that grpc needs. A
// put's response takes some 40 bytes.
const smallSize = 88

// oneBuffer is a BufferSlice of one buffer that belongs to no pool.
//
// Both a SliceBuffer and a pointer to one implement mem.Buffer. Only the pointer converts to that interface without an
// allocation.
type oneBuffer struct {
	data mem.SliceBuffer
	list [1]mem.Buffer
}

func (b *oneBuffer) slice(data []byte) mem.BufferSlice {
	b.data = data
	b.list[0] = &b.data
	return b.list[:]
}

// smallBuffer is a short message with its BufferSlice.
type smallBuffer struct {
	one   oneBuffer
	bytes [smallSize]byte
}

func bufferSlice(parts [][]byte) mem.BufferSlice {
	list := make(mem.BufferSlice, len(parts))
	for i := range parts {
		list[i] = (*mem.SliceBuffer)(&parts[i])
	}
	return list
}

// buffers has the buffers of writes, of the frames that they arrive in, and of responses that are neither small nor
// sent in parts.
var buffers bufferPool

// Buffers returns a pool for the frames that a server receives. Unlike grpc's own pool, it does not clear them.
func Buffers() mem.BufferPool { return &buffers }

// bufferSizes are the capacities of pooled buffers, in bytes. The largest holds the largest request that a server
// takes by default.
var bufferSizes = [...]int{
	2 << 10, 4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10, 128 << 10, 256 << 10, 512 << 10, 1 << 20, 1600 << 10,
}

// maxPooled is the length in bytes up to which responses lie in pooled buffers. Measured with values of 1 to 8 KiB: for
// shorter responses, a copy into a buffer that stays in the processor's cache costs no more than sending the parts from
// where they are. A list of 20 MB takes a quarter less CPU without the copy.
const maxPooled = 1 << 20

// bufferPool pools buffers without clearing them, because every byte is written before it is read. grpc's own pool
// clears them, which would be a third of the work for a page of 500 objects. The garbage collector frees unused
// buffers.
type bufferPool struct {
	tiers [len(bufferSizes)]sync.Pool
}

var _ mem.BufferPool = (*bufferPool)(nil)

// Get returns a buffer of this length. Its content is undefined.
func (p *bufferPool) Get(length int) *[]byte {
	for i, size := range bufferSizes {
		if length > size {
			continue
		}
		if buf, ok := p.tiers[i].Get().(*[]byte); ok {
			*buf = (*buf)[:length]
			return buf
		}
		buf := make([]byte, length, size)
		return &buf
	}
	buf := make([]byte, length)
	return &buf
}

// notifier is the pool of one buffer. It calls sent when grpc returns the buffer.
type notifier struct {
	pool *bufferPool // nil: the buffer belongs to no pool
	sent func()
	lost runtime.Cleanup
}

// notifying returns a buffer that calls sent when grpc has sent it. If the client cancels the request while grpc takes
// the buffer, grpc may drop the buffer without returning it. Then the garbage collector calls sent.
func notifying(buf *[]byte, pool *bufferPool, sent func()) mem.Buffer {
	lost := runtime.AddCleanup(buf, func(sent func()) { sent() }, sent)
	return mem.NewBuffer(buf, notifier{pool: pool, sent: sent, lost: lost})
}

var _ mem.BufferPool = notifier{}

// Get is never called, because the buffer exists before its notifier.
func (n notifier) Get(length int) *[]byte { return buffers.Get(length) }

// Put implements mem.BufferPool.
func (n notifier) Put(buf *[]byte) {
	n.lost.Stop()
	runtime.KeepAlive(buf) // otherwise it could be collected before Stop
	n.sent()
	if n.pool != nil {
		n.pool.Put(buf)
	}
}

// Put takes a buffer back, if it is of a pooled capacity.
func (p *bufferPool) Put(buf *[]byte) {
	for i, size := range bufferSizes {
		if cap(*buf) == size {
			p.tiers[i].Put(buf)
			return
		}
	}
}
