// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/xtaci/smux"
)

// TestFailedWriteReleasesBuffer reuses the buffer of a write that has timed out in the multiplexer's queue.
func TestFailedWriteReleasesBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		must(t, far.SetDeadline(time.Now().Add(time.Minute)))
		mux, err := smux.Client(near, multiplexing(time.Hour))
		must(t, err)
		defer func() { _ = mux.Close() }()

		const headerBytes = 8
		go func() { _, _ = io.ReadFull(far, make([]byte, headerBytes)) }() // the frame that opens the stream
		stream, err := openStream(mux)
		must(t, err)

		// Nobody reads, so the first write blocks the multiplexer, and the second write stays in its queue.
		buffer := []byte("a")
		for range 2 {
			must(t, stream.SetWriteDeadline(time.Now().Add(time.Second)))
			wantError(t, second(stream.Write(buffer)), "timeout")
		}
		buffer[0] = 'b'

		frames := make([]byte, 2*(headerBytes+1))
		must(t, second(io.ReadFull(far, frames)))
		if sent := frames[len(frames)-1]; sent != 'a' {
			t.Errorf("the multiplexer has sent %q, which was never written to its stream", sent)
		}
	})
}
