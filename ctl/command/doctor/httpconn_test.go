// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http/httptrace"
	"testing"
	"time"
)

// TestOtherProtocols has servers that speak first, and a client that is slow to send its request.
func TestOtherProtocols(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for greeting, want := range map[string]error{"\x00\x00\x00\x04\x00\x00\x00\x00\x00": errOnlyGRPC, "SSH-2.0\x1b[2J\r\n": errNotHTTP} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if conn, err := listener.Accept(); err == nil {
				_, _ = io.WriteString(conn, greeting) // the client has its own error
				_, _ = io.Copy(io.Discard, conn)
				_ = conn.Close()
			}
		}()
		slow := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { <-time.After(100 * time.Millisecond) }}
		if _, err := scrapeAt(httptrace.WithClientTrace(ctx, slow), listener.Addr().String(), nil); !errors.Is(err, want) {
			t.Errorf("after %q, the error is %q, want %q", greeting, err, want)
		}
		_ = listener.Close()
	}
}
