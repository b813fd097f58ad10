// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"
)

// stallGate blocks callers of pass while it is shut.
type stallGate struct{ shut sync.Mutex }

func (g *stallGate) pass() {
	g.shut.Lock()
	defer g.shut.Unlock()
}

// stallingConn is a client's connection that reads nothing while its gate is shut.
type stallingConn struct {
	net.Conn
	gate *stallGate
}

func (c stallingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.gate.pass()
	return n, err
}

// stallable returns a client whose connection reads nothing while gate is shut, and a function that closes the
// connection.
func (n *node) stallable(gate *stallGate) (c *clientv3.Client, cut func()) {
	n.t.Helper()
	conns := make(chan net.Conn, 100)
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", strings.TrimPrefix(address, "unix://"))
		if err != nil {
			return nil, err
		}
		conns <- conn
		return stallingConn{conn, gate}, nil
	}
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{n.addr}, DialTimeout: time.Minute, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithContextDialer(dial), grpc.WithInitialWindowSize(64 << 10),
			grpc.WithDefaultCallOptions(grpc.UseCompressor(gzip.Name)), // the server must not compress its responses
		},
	})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = c.Close() })
	return c, func() { _ = (<-conns).Close() }
}

const listBytes = 40 * 64 << 10

// startFull starts a node whose keys have listBytes together. Its limit allows one response with all keys at a time.
func startFull(t *testing.T, opts Options) *node {
	t.Helper()
	opts.RangeBytesInFlight = listBytes + listBytes/2
	n := startNode(t, t.TempDir(), opts)
	c, ctx := n.client(), testContext(t)
	for i := range 40 {
		if _, err := c.Put(ctx, fmt.Sprintf("key/%02d", i), strings.Repeat("x", 64<<10)); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

func (n *node) inFlight() float64 { return testutil.ToFloat64(n.metrics.RangeBytesInFlight) }

func list(ctx context.Context, c *clientv3.Client) error {
	got, err := c.Get(ctx, "key/", clientv3.WithPrefix())
	if err == nil && len(got.Kvs) != 40 {
		err = fmt.Errorf("%d keys", len(got.Kvs))
	}
	return err
}

// TestStalledClientIsLoggedOnce closes the connection of a client that has two responses to read.
func TestStalledClientIsLoggedOnce(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	clock := clockwork.NewFakeClock()
	opts := new(withFlags(Options{Registerer: prometheus.NewRegistry(), Clock: clock, Logger: zap.New(core)}))
	opts.setDefaults()
	f := newInFlight(opts, nil, nil, newServerMetrics(opts, 1), t.Context())
	ours, theirs := net.Pipe()
	defer theirs.Close()
	conn := &clientConn{Conn: ours, open: new(atomic.Int64), clock: clock, born: clock.Now(), answers: make(map[*answer]struct{})}
	for range 2 {
		a := &answer{inFlight: f, ctx: t.Context(), conn: conn, copies: 1}
		if err := a.await(2 * smallAnswerBytes); err != nil {
			t.Fatal(err)
		}
		a.sent()
	}
	clock.Advance(2 * opts.clientStallTimeout)
	if f.look(); logs.Len() != 1 || len(f.held) > 0 {
		t.Errorf("%d lines, and %d responses count", logs.Len(), len(f.held))
	}
}

// A response that a client does not read counts until the client reads it, closes the connection or cancels the
// request. Other responses wait for it.
func TestListsInFlightAreBounded(t *testing.T) {
	n := startFull(t, Options{})
	other := n.client()
	for name, end := range map[string]struct {
		act  func(gate *stallGate, cut, cancel func())
		want codes.Code
	}{
		"it is taken": {func(gate *stallGate, _, _ func()) { gate.shut.Unlock() }, codes.OK},
		// The client repeats the request:
		"the connection is cut":    {func(gate *stallGate, cut, _ func()) { cut(); gate.shut.Unlock() }, codes.OK},
		"the request is given up":  {func(gate *stallGate, _, cancel func()) { cancel(); gate.shut.Unlock() }, codes.Canceled},
		"it is given up and stuck": {func(gate *stallGate, cut, cancel func()) { cancel(); cut(); gate.shut.Unlock() }, codes.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			var gate stallGate
			stalled, cut := n.stallable(&gate)
			ctx, cancel := context.WithCancel(testContext(t))
			defer cancel()
			if _, err := stalled.Get(ctx, "key/00"); err != nil {
				t.Fatal(err)
			}
			gate.shut.Lock()
			done := make(chan error, 1)
			go func() { done <- list(ctx, stalled) }()
			eventually(t, "the answer is on its way", func() bool { return n.inFlight() >= listBytes })
			impatient, stop := context.WithTimeout(ctx, 500*time.Millisecond)
			defer stop()
			if err := list(impatient, other); status.Code(err) != codes.DeadlineExceeded && impatient.Err() == nil {
				t.Errorf("a second list beyond the bound: %v", err)
			}
			end.act(&gate, cut, cancel)
			err := <-done
			if got := status.Code(err); got != end.want && !(err == context.Canceled && end.want == codes.Canceled) {
				t.Errorf("the list ends with %v, want %v", err, end.want)
			}
			eventually(t, "nothing is on its way", func() bool { return n.inFlight() == 0 })
			if err := list(testContext(t), other); err != nil {
				t.Errorf("a list afterwards: %v", err)
			}
		})
	}
	if testutil.ToFloat64(n.metrics.RangeWaits) == 0 {
		t.Error("no list has waited")
	}
}

// Concurrent lists are answered one after the other. A list that is larger than the limit is answered alone.
func TestListsBeyondTheBound(t *testing.T) {
	n := startFull(t, Options{})
	c, ctx := n.client(), testContext(t)
	for i := range 40 {
		if _, err := c.Put(ctx, fmt.Sprintf("more/%02d", i), strings.Repeat("x", 64<<10)); err != nil {
			t.Fatal(err)
		}
	}
	var lists sync.WaitGroup
	for range 20 {
		lists.Go(func() {
			if err := list(ctx, c); err != nil {
				t.Error(err)
			}
		})
		lists.Go(func() {
			if got, err := c.Get(ctx, "", clientv3.WithFromKey()); err != nil || len(got.Kvs) != 80 {
				t.Errorf("all: %v", err)
			}
		})
	}
	lists.Wait()
	eventually(t, "nothing is on its way", func() bool { return n.inFlight() == 0 })
}

// A limit below smallAnswerBytes does not make every response a small one.
func TestSmallLimit(t *testing.T) {
	n := startNode(t, t.TempDir(), Options{RangeBytesInFlight: 64})
	flight, conn := n.assembly.inFlight, &clientConn{answers: make(map[*answer]struct{})}
	for i, want := range []error{nil, errNotAdmitted} {
		a := &answer{inFlight: flight, conn: conn, ctx: t.Context(), copies: 1}
		if err := a.admit(1 << 20); !errors.Is(err, want) {
			t.Errorf("response %d: %v, want %v", i, err, want)
		}
	}
}

// The memory of a response must be free after its connection was closed, although codec has the garbage collector watch
// the response.
func TestUnreadResponseIsCollected(t *testing.T) {
	n := startFull(t, Options{})
	var gate stallGate
	stalled, cut := n.stallable(&gate)
	// The requests have no deadline. The server's timer for one refers to the connection, and Go's runtime may keep a
	// stopped timer until it is due.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := stalled.Get(ctx, "key/00"); err != nil {
		t.Fatal(err)
	}
	gate.shut.Lock()
	done := make(chan error, 1)
	go func() { done <- list(ctx, stalled) }()
	var counted weak.Pointer[answer]
	eventually(t, "a part of the answer is sent", func() bool {
		counted = n.assembly.inFlight.anyHeld()
		a := counted.Value()
		return a != nil && a.conn.wrote.Load() > 1<<17 // more than the only response before
	})
	cancel()
	cut()
	gate.shut.Unlock()
	<-done
	eventually(t, "the answer is collected", func() bool { runtime.GC(); return counted.Value() == nil })
}

// anyHeld returns one of the counted responses.
func (f *inFlight) anyHeld() (found weak.Pointer[answer]) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for a := range f.held {
		found = weak.Make(a)
	}
	return found
}
