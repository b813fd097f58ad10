// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc/metadata"

	"keelson.io/keelson/etcdapi/peerapi"
)

const bodyStart = `{"key":"`

// unfinished posts bodyStart and size more bytes, and does not end the body. The channel gets the status of the answer.
func unfinished(t *testing.T, url string, size int) <-chan string {
	t.Helper()
	body, rest := io.Pipe()
	ctx := testContext(t)
	context.AfterFunc(ctx, func() { _ = rest.Close() }) // the client does not return while it waits for the body
	go func() { _, _ = rest.Write(bytes.Repeat([]byte("A"), size)) }()
	answer := make(chan string, 1)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, io.MultiReader(strings.NewReader(bodyStart), body))
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(client.CloseIdleConnections)
	go func() {
		resp, err := client.Do(r)
		if err != nil {
			answer <- err.Error()
			return
		}
		defer resp.Body.Close()
		answer <- resp.Status
	}()
	return answer
}

// The total size of large unfinished bodies has a limit, which does not apply to small bodies.
func TestGatewayBoundsAllBodies(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{MaxRequestBytes: 64 << 10})
	limit := jsonShare * n.assembly.opts.maxMessageBytes()
	bytesHeld := n.metrics.BodyBytes.WithLabelValues("gateway")
	held := func() int { return int(testutil.ToFloat64(bytesHeld)) }
	size := limit - smallBodyBytes
	heldByEach := len(bodyStart) + size + jsonObjectBytes - smallBodyBytes
	for i := range gatewayBodies {
		unfinished(t, "http://"+n.addr+"/v3/kv/put", size)
		// A body that is not read to its end would compete with the extra request for the last bytes.
		eventually(t, "the body is read", func() bool { return held() == (i+1)*heldByEach })
	}
	if got := <-unfinished(t, "http://"+n.addr+"/v3/kv/put", size); !strings.HasPrefix(got, "429") {
		t.Errorf("one more is answered %q", got)
	}
	if held() > gatewayBodies*limit {
		t.Errorf("%d bytes are held", held())
	}
	resp, err := http.Post("http://"+n.addr+"/v3/kv/put", "application/json", strings.NewReader(`{"key":"YQ==","value":"Yg=="}`))
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("a small one: %v, %v", resp, err)
	}
	_ = resp.Body.Close() // nothing of it is needed
}

// A short text may have many objects, whose messages take a hundred times as much memory.
func TestGatewayBoundsObjects(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{MaxRequestBytes: 64 << 10})
	request := `{"compare":[{}` + strings.Repeat(",{}", 100_000) + `]}`
	resp, err := http.Post("http://"+n.addr+"/v3/kv/txn", "application/json", strings.NewReader(request))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("%d bytes are answered %q", len(request), resp.Status)
	}
}

// A large body that takes too long is refused, and its memory is released.
func TestSlowBodyEnds(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	clock := clockwork.NewFakeClock()
	b := newBodies(n.assembly.opts, n.metrics, "slow", 1<<20, 1<<20)
	b.clock = clock
	failed := make(chan error, 1)
	server := httptest.NewServer(b.bound(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, err := io.Copy(io.Discard, r.Body)
		failed <- err
	})))
	defer server.Close()
	unfinished(t, server.URL, 2*smallBodyBytes)
	if err := clock.BlockUntilContext(testContext(t), 1); err != nil {
		t.Fatal(err)
	}
	clock.Advance(bodyTimeout)
	if err := <-failed; !errors.Is(err, errSlowBody) {
		t.Errorf("the body ends with %v", err)
	}
	eventually(t, "nothing is held", func() bool { return testutil.ToFloat64(b.bytes) == 0 })
}

// The size limit of requests holds for each message of a websocket.
func TestWebsocketBoundsMessages(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{MaxRequestBytes: 64 << 10})
	limit := jsonShare * n.assembly.opts.maxMessageBytes()
	conn, resp, err := websocket.DefaultDialer.DialContext(testContext(t), "ws://"+n.addr+"/v3/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = resp.Body.Close() // has none
	message, err := conn.NextWriter(websocket.TextMessage)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(message, `{"key":"`); err != nil {
		t.Fatal(err)
	}
	piece, sent := bytes.Repeat([]byte("A"), 64<<10), 0
	for ; err == nil && sent < 20*limit; sent += len(piece) {
		_, err = message.Write(piece)
	}
	if err == nil || sent > 10*limit {
		t.Errorf("%d bytes were taken: %v", sent, err)
	}
}

// zeros is an endless body.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// A message from another member has a size limit.
func TestRaftMessagesAreBounded(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	taken := make(chan int64, 1)
	server := httptest.NewServer(n.PeerHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		read, err := io.Copy(io.Discard, r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
		taken <- read
	})))
	defer server.Close()
	for size, want := range map[int64]int64{4 << 20: 4 << 20, 2 * peerapi.MaxRaftBytes: peerapi.MaxRaftBytes} {
		resp, err := http.Post(server.URL+peerapi.RaftPath, "", io.LimitReader(zeros{}, size))
		if err == nil {
			_ = resp.Body.Close() // nothing of it is needed
		}
		if got := <-taken; got != want {
			t.Errorf("of %d bytes %d are taken", size, got)
		}
	}
}

// The headers of requests are bounded, because a client needs no user to send them.
func TestHeadersAreBounded(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	c := n.client()
	for size, fits := range map[int]bool{8 << 10: true, 100 << 10: false} {
		header := strings.Repeat("x", size)
		if _, err := c.Get(metadata.AppendToOutgoingContext(testContext(t), "x-large", header), "key"); (err == nil) != fits {
			t.Errorf("a request with a header of %d bytes: %v", size, err)
		}
		r, err := http.NewRequestWithContext(testContext(t), http.MethodGet, "http://"+n.addr+"/version", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Large", header)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if (resp.StatusCode == http.StatusOK) != fits {
			t.Errorf("an HTTP request with a header of %d bytes: %s", size, resp.Status)
		}
	}
}
