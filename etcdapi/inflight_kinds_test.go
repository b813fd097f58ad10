// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// The responses to all kinds of requests are counted until the client has read them.
func TestEveryLargeAnswerIsCounted(t *testing.T) {
	n := startFull(t, Options{})
	all := clientv3.OpGet("key/", clientv3.WithPrefix())
	halves := []clientv3.Op{clientv3.OpGet("key/", clientv3.WithRange("key/20")), clientv3.OpGet("key/20", clientv3.WithRange("key0"))}
	gets := make([]clientv3.Op, 81) // of what the transaction writes itself
	gets[0] = clientv3.OpPut("own", strings.Repeat("x", 32<<10))
	for i := range 80 {
		gets[i+1] = clientv3.OpGet("own")
	}
	txn := func(ops ...clientv3.Op) func(context.Context, *clientv3.Client) error {
		return func(ctx context.Context, c *clientv3.Client) error {
			_, err := c.Txn(ctx).Then(ops...).Commit()
			return err
		}
	}
	for name, ask := range map[string]func(context.Context, *clientv3.Client) error{
		"a transaction that reads":               txn(halves...),
		"a transaction in a transaction":         txn(clientv3.OpTxn(nil, []clientv3.Op{all}, nil)),
		"a transaction that writes":              txn(clientv3.OpPut("other", ""), all),
		"a transaction that reads its own":       txn(gets...),
		"a deletion that returns what there was": deleteAll,
		"a stream":                               streamAll,
	} {
		t.Run(name, func(t *testing.T) {
			var gate stallGate
			c, _ := n.stallable(&gate)
			ctx := testContext(t)
			if _, err := c.Get(ctx, "key/00"); err != nil {
				t.Fatal(err)
			}
			gate.shut.Lock()
			open := sync.OnceFunc(gate.shut.Unlock)
			defer open()
			done := make(chan error, 1)
			go func() { done <- ask(ctx, c) }()
			want := float64(listBytes)
			if name == "a stream" {
				want = smallAnswerBytes // a part of it
			}
			eventually(t, "the answer is counted", func() bool { return n.inFlight() >= want })
			open()
			if err := <-done; err != nil {
				t.Error(err)
			}
			eventually(t, "nothing is on its way", func() bool { return n.inFlight() == 0 })
		})
	}
}

// A client without permission is refused at once, also if its response would have to wait.
func TestRefusedWritesDoNotWait(t *testing.T) {
	n := startFull(t, Options{})
	anonymous := n.client()
	enableAuth(t, n.client())
	flight := n.assembly.inFlight
	if !flight.all.free.TryAcquire(flight.all.limit) {
		t.Fatal("responses are on their way")
	}
	defer flight.all.free.Release(flight.all.limit)
	all := clientv3.OpGet("key/", clientv3.WithPrefix())
	for name, write := range map[string]func(context.Context) error{
		"a transaction": func(ctx context.Context) error {
			_, err := anonymous.Txn(ctx).Then(clientv3.OpPut("other", ""), all).Commit()
			return err
		},
		"a deletion": func(ctx context.Context) error {
			_, err := anonymous.Delete(ctx, "key/", clientv3.WithPrefix(), clientv3.WithPrevKV())
			return err
		},
	} {
		ctx, cancel := context.WithTimeout(testContext(t), time.Minute)
		defer cancel()
		if err := write(ctx); !errors.Is(err, rpctypes.ErrUserEmpty) {
			t.Errorf("%s without a user ends with %v", name, err)
		}
	}
}

// Lists may take the whole limit. A large object can then still be read, and such reads have a bound, too.
func TestGetWaitsForNoList(t *testing.T) {
	n := startFull(t, Options{})
	c, ctx := n.client(), testContext(t)
	if _, err := c.Put(ctx, "release", strings.Repeat("x", 10*smallAnswerBytes)); err != nil {
		t.Fatal(err)
	}
	flight := n.assembly.inFlight
	if !flight.all.free.TryAcquire(flight.all.limit) {
		t.Fatal("responses are on their way")
	}
	if _, err := c.Get(ctx, "release"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the get has returned its part", func() bool { return flight.gets.free.TryAcquire(flight.gets.limit) })
	done := make(chan error, 1)
	go func() {
		_, err := c.Get(ctx, "release")
		done <- err
	}()
	eventually(t, "a get waits for other gets", func() bool { return testutil.ToFloat64(n.metrics.RangeWaits) == 1 })
	flight.gets.free.Release(flight.gets.limit)
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// deleteAll deletes all keys and puts them again.
func deleteAll(ctx context.Context, c *clientv3.Client) error {
	deleted, err := c.Delete(ctx, "key/", clientv3.WithPrefix(), clientv3.WithPrevKV())
	if err != nil {
		return err
	}
	for _, kv := range deleted.PrevKvs {
		if _, err := c.Put(ctx, string(kv.Key), string(kv.Value)); err != nil {
			return err
		}
	}
	return nil
}

func streamAll(ctx context.Context, c *clientv3.Client) error {
	stream, err := pb.NewKVClient(c.ActiveConnection()).RangeStream(ctx, &pb.RangeRequest{Key: []byte("key/"), RangeEnd: []byte("key0")})
	for err == nil {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// The gateway's responses are counted until the HTTP client has read them, with all their copies in memory. A client
// can't change that by sending the metadata itself.
func TestGatewayAnswersAreCounted(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	c := n.client()
	const keys, valueBytes = 160, 64 << 10 // more than the connection's buffers take
	for i := range keys {
		if _, err := c.Put(testContext(t), fmt.Sprintf("key/%d", i), strings.Repeat("x", valueBytes)); err != nil {
			t.Fatal(err)
		}
	}
	const body = `{"key":"a2V5Lw==","range_end":"a2V5MA=="}` // key/ to key0
	r, err := http.NewRequestWithContext(testContext(t), http.MethodPost, "http://"+n.addr+"/v3/kv/range", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Grpc-Metadata-"+gatewayAnswerKey, "1000")
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got := n.inFlight(); got < gatewayCopies*keys*valueBytes {
		t.Errorf("%v bytes are counted", got)
	}
	if read, err := io.Copy(io.Discard, resp.Body); err != nil || read < keys*valueBytes {
		t.Errorf("%d bytes, %v", read, err)
	}
	eventually(t, "nothing is on its way", func() bool { return n.inFlight() == 0 })
}

// The HTTP client may leave while the gRPC server is still looking up the keys of its list. Nothing must be counted
// then, because nobody would release it.
func TestGatewayClientLeavesEarly(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{})
	flight := n.assembly.inFlight
	conn := &clientConn{answers: make(map[*answer]struct{})}
	var late *answer
	gateway := flight.ofGateway(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		late = flight.gateway.find(metadata.NewIncomingContext(r.Context(), flight.gateway.annotate(r.Context(), r)))
	}))
	ctx := context.WithValue(testContext(t), connKey{}, conn)
	gateway.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/v3/kv/range", nil))
	if err := late.admit(1 << 20); err != nil {
		t.Fatal(err)
	}
	if got := n.inFlight(); got != 0 || len(conn.answers) > 0 {
		t.Errorf("%v bytes are counted, for %d responses of the connection", got, len(conn.answers))
	}
	if !flight.all.free.TryAcquire(flight.all.limit) {
		t.Error("a part of the limit is lost")
	}
}

// slowConn is a client's connection over a slow link.
type slowConn struct{ net.Conn }

func (c slowConn) Read(p []byte) (int, error) {
	<-time.After(50 * time.Millisecond)
	return c.Conn.Read(p[:min(len(p), 16<<10)])
}

// A list may wait for longer than the request timeout if a client is still reading the list before it, slowly.
func TestListsWaitForSlowClients(t *testing.T) {
	// A request may take five seconds, and the slow list takes eight.
	n := startFull(t, Options{ElectionTimeout: 10 * time.Millisecond})
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", n.addr)
		return slowConn{conn}, err
	}
	slow, err := clientv3.New(clientv3.Config{
		Endpoints: []string{n.addr}, DialTimeout: time.Minute, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial), grpc.WithInitialWindowSize(64 << 10)},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	ctx := testContext(t)
	done := make(chan error, 1)
	go func() { done <- list(ctx, slow) }()
	eventually(t, "the slow list is on its way", func() bool { return n.inFlight() >= listBytes })
	start := time.Now()
	if err := list(ctx, n.client()); err != nil {
		t.Errorf("a list behind a slow one, after %v: %v", time.Since(start), err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}
