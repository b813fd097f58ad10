// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
)

// watchedConn counts the writes of a stream. If it tears, it ends each one short of its chunk's content.
type watchedConn struct {
	net.Conn
	writes *atomic.Int64
	tears  bool
}

func (c watchedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	if !c.tears {
		return c.Conn.Write(p)
	}
	n, _ := c.Conn.Write(p[:len(p)-len("\r\n")-len("0\r\n")]) // the last chunk would fit the gap exactly
	return n, os.ErrDeadlineExceeded
}

// streamOf serves messages as rafthttp does, each in two writes and a flush. It returns what the receiver gets, the
// number of writes to the connection, and the receiver's error.
func streamOf(t *testing.T, tears bool, messages ...[]byte) ([]byte, int64, error) {
	t.Helper()
	var writes atomic.Int64
	server := httptest.NewUnstartedServer(buffered(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		response := http.NewResponseController(w)
		w.WriteHeader(http.StatusOK)
		_ = response.Flush() // an http.Flusher has no errors
		for _, m := range messages {
			_, _ = w.Write(m[:1]) // the next Write fails, too
			_, _ = w.Write(m[1:])
			_ = response.Flush()
		}
		if _, err := w.Write([]byte("never flushed")); (err != nil) != tears {
			t.Errorf("a write after the last flush: %v", err)
		}
	})))
	server.Config.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return ConnContext(ctx, watchedConn{conn, &writes, tears})
	}
	server.Start()
	defer server.Close()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := server.Client().Do(request)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	return body, writes.Load(), errors.Join(err, resp.Body.Close())
}

func TestStreamWritesAMessageAtOnce(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	for size, chunks := range map[int]int64{1: 1, 10_500: 1, chunkBytes: 1, chunkBytes + 1: 2, 24 * chunkBytes: 24} {
		message := make([]byte, size)
		_, _ = random.Read(message) // never fails
		got, writes, err := streamOf(t, false, message, message)
		if err != nil || !bytes.Equal(got, bytes.Repeat(message, 2)) || writes != 2*chunks {
			t.Errorf("two messages of %d bytes: %d bytes in %d writes, %v", size, len(got), writes, err)
		}
	}
}

func TestTornChunkEndsTheStream(t *testing.T) {
	message := bytes.Repeat([]byte("m"), 100)
	got, _, err := streamOf(t, true, message, message)
	if err == nil || !bytes.HasPrefix(message, got) {
		t.Errorf("the receiver got %q, %v", got, err)
	}
}
