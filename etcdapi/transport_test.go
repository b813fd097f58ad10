// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"
	"google.golang.org/protobuf/proto"
)

// begin opens an HTTP/2 connection and returns when gRPC has it. Without settings, the server waits for them.
func (n *node) begin(settings bool) (net.Conn, *http2.Framer) {
	n.t.Helper()
	conn, err := net.Dial("tcp", n.addr)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		n.t.Fatal(err)
	}
	framer := http2.NewFramer(conn, conn)
	if _, err = io.WriteString(conn, http2.ClientPreface); err == nil && settings {
		err = framer.WriteSettings()
	}
	if err == nil {
		_, err = framer.ReadFrame() // the server's settings
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return conn, framer
}

// TestIdlePings pings without a call, as clients do to keep a connection open. With a minimum time of 0, a client may
// ping as often as it likes.
func TestIdlePings(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{KeepAliveMinTime: 0})
	_, framer := n.begin(true)
	for i := range 10 {
		if err := framer.WritePing(false, [8]byte{}); err != nil {
			t.Fatal(err)
		}
		for answered := false; !answered; {
			frame, err := framer.ReadFrame()
			if err != nil {
				t.Fatalf("ping %d: %v", i+1, err)
			}
			if away, ok := frame.(*http2.GoAwayFrame); ok {
				t.Fatalf("ping %d: %v %s", i+1, away, away.DebugData())
			}
			ping, ok := frame.(*http2.PingFrame)
			answered = ok && ping.IsAck()
		}
	}
}

// TestServerPings checks that an idle client is pinged only if both the interval and the timeout are set.
func TestServerPings(t *testing.T) {
	const interval = time.Second // gRPC's shortest
	for name, test := range map[string]struct {
		opts   Options
		pinged bool
	}{
		"both":        {Options{KeepAliveInterval: interval, KeepAliveTimeout: time.Minute}, true},
		"no timeout":  {Options{KeepAliveInterval: interval}, false},
		"no interval": {Options{KeepAliveTimeout: interval}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn, framer := startNode(t, t.TempDir(), test.opts).begin(true)
			if !test.pinged {
				if err := conn.SetDeadline(time.Now().Add(3 * interval)); err != nil {
					t.Fatal(err)
				}
			}
			err := awaitPing(framer)
			if test.pinged && err != nil {
				t.Errorf("no ping arrived: %v", err)
			}
			if !test.pinged && !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a ping arrived, or the connection was closed: %v", err)
			}
		})
	}
}

// awaitPing reads frames until a ping arrives, or the connection ends or reaches its deadline.
func awaitPing(framer *http2.Framer) error {
	for {
		frame, err := framer.ReadFrame()
		if _, isPing := frame.(*http2.PingFrame); isPing || err != nil {
			return err
		}
	}
}

// TestStopWithSilentClient stops a server while a client has begun a connection and sends nothing more.
func TestStopWithSilentClient(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{firstBytesTimeout: 2 * time.Second})
	n.begin(false)
	start := time.Now()
	n.close()
	if took := time.Since(start); took > 20*time.Second {
		t.Errorf("the stop took %v", took)
	}
}

// TestCallBody covers that no more messages are read than the handler takes, in as few pieces as possible.
func TestCallBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const message = "\x00\x00\x00\x00\x03abc"
		sent := strings.NewReader(strings.Repeat(message, 10))
		r := withCallBody(httptest.NewRequest(http.MethodPost, "/", iotest.OneByteReader(sent)), 10)
		var read []string
		go func() {
			p := make([]byte, 100)
			for {
				n, err := r.Body.Read(p)
				if err != nil {
					return
				}
				read = append(read, string(p[:n]))
			}
		}()
		for taken := range 3 {
			synctest.Wait()
			if len(read) != taken+messagesAhead || read[0] != message {
				t.Fatalf("after %d messages: %q", taken, read)
			}
			tookMessage(r.Context())
		}
		synctest.Wait()
		_ = r.Body.Close() // ends the goroutine
	})
}

// TestLongMessageOverHTTP covers that only the beginning of a message is read that gRPC refuses.
func TestLongMessageOverHTTP(t *testing.T) {
	r := withCallBody(httptest.NewRequest(http.MethodPost, "/", strings.NewReader("\x00\x00\x00\x00\x0babcdefghijk")), 10)
	p := make([]byte, 100)
	if n, err := r.Body.Read(p); n != prefixBytes || err != nil {
		t.Errorf("%d bytes, %v", n, err)
	}
	_ = r.Body.Close()
	if n, err := r.Body.Read(p); n != 0 || err == nil {
		t.Errorf("%d more bytes, %v", n, err)
	}
}

// TestStreamOverHTTP renews a lease several times on one stream.
func TestStreamOverHTTP(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	ctx := testContext(t)
	lease, err := n.client().Grant(ctx, 1000)
	if err != nil {
		t.Fatal(err)
	}
	url, web := n.serveTLS()
	message, err := proto.Marshal(&pb.LeaseKeepAliveRequest{ID: int64(lease.ID)})
	if err != nil {
		t.Fatal(err)
	}
	frame := append([]byte{0, 0, 0, 0, byte(len(message))}, message...)
	body, requests := io.Pipe()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url+pb.Lease_LeaseKeepAlive_FullMethodName, body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/grpc")
	go func() { _, _ = requests.Write(bytes.Repeat(frame, 10)) }() // an error ends the request
	resp, err := web.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for i := range 10 {
		prefix := make([]byte, prefixBytes)
		if _, err := io.ReadFull(resp.Body, prefix); err != nil {
			t.Fatalf("response %d: %v", i+1, err)
		}
		if _, err := io.CopyN(io.Discard, resp.Body, int64(prefix[4])); err != nil {
			t.Fatal(err)
		}
	}
	_ = requests.Close()
}
