// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strconv"
)

// rafthttp sends messages to a member as the chunked body of a response. net/http passes a body through buffers of 2
// and 4 KiB, so one Pod would take three system calls, and wake the receiver as often. A stream therefore writes its
// chunks to the connection itself. net/http still writes the header and the last chunk, and closes the connection.
//
// Hijack is no way to the connection. It interrupts net/http's read by a deadline, which etcd's listener may replace.
// The stream would then hang until the member gives it up, and lose messages.

// chunkBytes bounds the content of a chunk.
const chunkBytes = 64 << 10

type connKey struct{}

// ConnContext is the http.Server.ConnContext of the server of Transport.Handler. Without it, messages take more system
// calls.
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// buffered gives the handler of streams a response with a larger buffer.
func buffered(streams http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, known := r.Context().Value(connKey{}).(net.Conn)
		if known && r.Proto == "HTTP/1.1" { // other versions have no chunks
			w = &stream{ResponseWriter: w, conn: conn}
		}
		streams.ServeHTTP(w, r)
	})
}

// stream is the response to a member's request for messages.
type stream struct {
	http.ResponseWriter
	conn net.Conn
	body *bufio.Writer // nil until the header has left
}

// Write implements io.Writer.
func (s *stream) Write(p []byte) (int, error) {
	if s.body == nil {
		return s.ResponseWriter.Write(p) // a refusal
	}
	return s.body.Write(p)
}

// Flush implements http.Flusher. rafthttp first calls it for the header of a stream that it has accepted. After a
// failure, the next Write returns the error.
func (s *stream) Flush() {
	if s.body != nil {
		_ = s.body.Flush()
	} else if http.NewResponseController(s.ResponseWriter).Flush() == nil {
		s.body = bufio.NewWriterSize(&chunkWriter{conn: s.conn}, chunkBytes)
	}
}

// chunkWriter writes each chunk by one call, which httputil's does not.
type chunkWriter struct {
	conn  net.Conn
	frame []byte
}

// Write implements io.Writer. A failure closes the connection: after a part of a chunk, the member would take the last
// chunk for the rest of a message.
func (c *chunkWriter) Write(p []byte) (written int, err error) {
	for content := range slices.Chunk(p, chunkBytes) {
		c.frame = strconv.AppendInt(c.frame[:0], int64(len(content)), 16)
		c.frame = append(c.frame, "\r\n"...)
		c.frame = append(c.frame, content...)
		c.frame = append(c.frame, "\r\n"...)
		if _, err := c.conn.Write(c.frame); err != nil {
			return written, errors.Join(err, c.conn.Close())
		}
		written += len(content)
	}
	return written, nil
}
