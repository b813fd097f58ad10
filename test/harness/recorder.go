// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
)

// Recorder stands in front of a server, and keeps all that the server sends, as an access proxy may.
type Recorder struct {
	listener net.Listener

	mu   sync.Mutex
	sent bytes.Buffer
}

// StartRecorder returns a Recorder for a server without TLS. It ends with the test.
func StartRecorder(t testing.TB, s *Server) *Recorder {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	r := &Recorder{listener: listener}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := new(net.Dialer).DialContext(t.Context(), "tcp", s.Endpoint())
			if err != nil {
				_ = client.Close() // the client reports it
				continue
			}
			go forward(server, client, client)
			go forward(client, io.TeeReader(server, r), server)
		}
	}()
	return r
}

// forward copies until one side ends, and then closes both.
func forward(to net.Conn, from io.Reader, source io.Closer) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
	_ = source.Close()
}

// Write implements io.Writer.
func (r *Recorder) Write(data []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sent.Write(data)
}

// Endpoint returns where clients connect.
func (r *Recorder) Endpoint() string { return r.listener.Addr().String() }

// Take returns what the server has sent since the last call.
func (r *Recorder) Take() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.sent.Reset()
	return r.sent.String()
}
